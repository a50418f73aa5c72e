//! Sampling and the export. They are global, so one test goes through all their states.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::time::{Duration, Instant};

use spans::{Counts, Exporter, Kind, MAX_QUEUED, Rate, Settings, Span};

const CALLER: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

#[test]
fn sampled_spans_reach_a_collector_that_fails_at_first() {
    let request = |caller: &str| Span::server("request", Some(caller.as_bytes()));
    assert!(!request(CALLER).is_recorded() && request("").context().is_none());
    assert_eq!(request(CALLER).run(spans::current).unwrap().to_string(), CALLER);
    spans::record_next();
    assert!(request("").context().is_some_and(|it| it.is_recorded && !it.is_sampled));
    assert_eq!((spans::recent().len(), request("").context()), (1, None));

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
    let (service, instance, rate) = ("shop".into(), "n0".into(), Rate::one_in(16));
    let exporter = Exporter::start(Settings { endpoint, service, instance, rate }).unwrap();
    assert!(!request(&CALLER.replace("-01", "-00")).is_recorded());
    let span = request(CALLER);
    span.run(|| Span::here("inner", Kind::Client).fail("it broke"));
    let context = span.context().unwrap();
    let first = answer(&listener, "503 Service Unavailable", b"");
    assert_eq!(answer(&listener, "200 OK", b"{}"), first);
    let (trace, parent) = (context.trace.to_be_bytes(), context.span.to_be_bytes());
    for part in [&b"shop"[..], b"inner", b"it broke", &trace, &parent] {
        assert!(first.windows(part.len()).any(|it| it == part), "{part:?}");
    }

    // The second header has a `RetryInfo` of 2 s.
    let retry_info = "CA4aMAoodHlwZS5nb29nbGVhcGlzLmNvbS9nb29nbGUucnBjLlJldHJ5SW5mbxIECgIIAg";
    let exhausted = format!("200 OK\r\ngrpc-status: 8\r\ngrpc-status-details-bin: {retry_info}");
    for status in ["429 Slow down\r\nretry-after: 2", &exhausted] {
        span.run(|| drop(Span::here("throttled", Kind::Client)));
        let began = Instant::now();
        let refused = answer(&listener, status, b"");
        assert_eq!(answer(&listener, "200 OK", b""), refused);
        assert!(began.elapsed() >= Duration::from_secs(2), "{status}");
    }

    // OTLP forbids a retry after a refusal, and after a partial success that rejects a span.
    let partial = b"\x0a\x06\x08\x01\x12\x02no";
    let refusals =
        [("400 Bad Request", &b""[..]), ("200 OK", partial), ("200 OK\r\ngrpc-status: x", b"")];
    for (status, body) in refusals.into_iter().chain([("503 Busy", &b""[..])]) {
        span.run(|| drop(Span::here("next", Kind::Client)));
        assert_eq!(
            answer(&listener, status, body).windows(4).filter(|it| it == b"next").count(),
            1
        );
    }
    assert_eq!(spans::counts(), Counts { sent: 3, dropped: 3 });

    // The mean is 1,000 and the standard deviation 31.
    let sampled = (0..16_000).filter(|_| request("").is_recorded()).count();
    assert!((750..1250).contains(&sampled), "{sampled}");
    drop(listener);
    (0..2 * MAX_QUEUED).for_each(|_| drop(request(CALLER)));
    assert!(spans::counts().dropped >= MAX_QUEUED as u64 / 2);
    drop(exporter);
    assert_eq!(spans::counts().sent, 3);
}

/// Answers one request, and returns its body.
fn answer(listener: &TcpListener, status: &str, response: &[u8]) -> Vec<u8> {
    let mut stream = BufReader::new(listener.accept().unwrap().0);
    let head =
        Vec::from_iter((&mut stream).lines().map(Result::unwrap).take_while(|it| !it.is_empty()));
    assert_eq!(head[0], "POST /v1/traces HTTP/1.1");
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
    let mut body = vec![0; length.parse().unwrap()];
    stream.read_exact(&mut body).unwrap();
    let head = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n", response.len());
    stream.get_mut().write_all(&[head.as_bytes(), response].concat()).unwrap();
    body
}
