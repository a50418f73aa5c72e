//! Requests as JSON, and responses as JSON.
#![no_main]

use api::etcd::gateway::{Route, take_message};
use bytes::BytesMut;

const PATHS: [&str; 6] =
    ["kv/range", "kv/txn", "watch", "auth/role/grant", "maintenance/alarm", "election/campaign"];

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let Some((path, rest)) = input.split_first() else { return };
    let path = PATHS[usize::from(*path) % PATHS.len()];
    let route = Route::find(&format!("/v3/{path}")).expect("The path is valid.");
    if let Ok(messages) = route.request(rest) {
        let mut messages = BytesMut::from(&messages[..]);
        while take_message(&mut messages).is_some() {}
        assert!(messages.is_empty(), "Every message is complete.");
    }
    let _ = route.response(rest);
});
