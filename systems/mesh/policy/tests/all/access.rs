//! The rules that admit callers.

use mesh_policy::{Access, Denial};

fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(String::from).collect()
}

#[test]
fn a_denial_outweighs_a_permission_and_a_list_denies_all_others() {
    for (allowed, denied, names, expected) in [
        (None, "", "a b", Ok(Some("a"))),
        (None, "", "", Ok(None)),
        (None, "b", "", Err(Denial::Unnamed)),
        (None, "b", "a", Ok(Some("a"))),
        (None, "b", "a B", Err(Denial::Denied)),
        (None, "b", "*", Err(Denial::Denied)),
        (Some("b"), "", "a b", Ok(Some("b"))),
        (Some("b"), "", "a", Err(Denial::NotAllowed)),
        (Some("b"), "", "", Err(Denial::NotAllowed)),
        (Some("b"), "a", "b a", Err(Denial::Denied)),
        (Some(""), "", "*", Err(Denial::NotAllowed)),
    ] {
        let mut access = Access::default();
        access.allowed = allowed.map(words);
        access.denied = words(denied);
        assert_eq!(access.admit(&words(names)), expected, "{access:?} {names}");
    }
}
