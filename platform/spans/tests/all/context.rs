//! The texts of contexts and of endpoints.

use model::Random;
use spans::{Context, Endpoint};

const EXAMPLE: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

#[test]
fn only_what_the_standard_allows_is_a_context() {
    let parse = |text: &str| Context::parse(text.as_bytes()).map(|it| it.to_string());
    let later = EXAMPLE.replacen("00", "cc", 1);
    for valid in [EXAMPLE, &format!(" {EXAMPLE}\t"), &later, &format!("{later}-more")] {
        assert_eq!(parse(valid).as_deref(), Some(EXAMPLE), "{valid}");
    }
    assert_eq!(parse(&EXAMPLE.replace("-01", "-02")), Some(EXAMPLE.replace("-01", "-00")));
    for invalid in [
        EXAMPLE.to_uppercase(),
        EXAMPLE.replacen("00", "ff", 1),
        EXAMPLE.replace("00f067aa0ba902b7", &"0".repeat(16)),
        EXAMPLE.replace("4bf92f3577b34da6a3ce929d0e0e4736", &"0".repeat(32)),
        EXAMPLE.replace("-4b", "-+b"),
        format!("{EXAMPLE}-more"),
        format!("{later}more"),
        EXAMPLE[1..].into(),
    ] {
        assert_eq!(parse(&invalid), None, "{invalid}");
    }
}

#[test]
fn a_changed_context_is_refused_or_keeps_its_ids() {
    let (mut random, mut accepted) = (Random::child(1, "contexts"), 0);
    for _ in 0..20_000 {
        let mut text = EXAMPLE.as_bytes().to_vec();
        text[random.below(55) as usize] = random.below(256) as u8;
        if let Some(context) = Context::parse(&text) {
            assert_eq!(context.to_string().as_bytes()[3..52], text[3..52]);
            accepted += 1;
        }
    }
    assert!(accepted > 500, "{accepted}");
}

#[test]
fn an_endpoint_has_a_scheme_and_a_port() {
    let parse = |text: &str| text.parse::<Endpoint>().map(|it| it.to_string());
    for text in ["http://a:1", "http://a:1/", "http://a:1/v1/traces"] {
        assert_eq!(parse(text).unwrap(), "http://a:1/v1/traces");
    }
    assert_eq!(parse("http://a:1/otlp").unwrap(), "http://a:1/otlp/v1/traces");
    assert_eq!(parse("grpc://[::1]:4317").unwrap(), "grpc://[::1]:4317");
    for text in ["", "a:1", "http://a", "http://:1", "http://u@a:1", "grpc://a:1/b", "ftp://a:1"] {
        assert!(parse(text).unwrap_err().contains("neither"), "{text}");
    }
    assert_eq!(parse("https://a").unwrap(), "https://a:443/v1/traces");
    assert_eq!(parse("grpcs://[::1]:4317").unwrap(), "grpcs://[::1]:4317");
    assert!(parse("https://a:99999").is_err());
}
