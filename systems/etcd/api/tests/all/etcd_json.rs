//! JSON as etcd's gateway reads and writes it.

use api::etcd::MESSAGE_HEADER;
use api::etcd::etcdserverpb::{
    AlarmMember, AlarmResponse, HashKvResponse, RangeRequest, ResponseHeader, TxnRequest,
};
use api::etcd::gateway::{Route, Splitter};
use prost::Message;

fn request<M: Message + Default>(path: &str, json: &str) -> Option<M> {
    let message = Route::find(path).unwrap().request(json.as_bytes()).ok()?;
    Some(M::decode(&message[MESSAGE_HEADER..]).unwrap())
}

fn range(fields: &str) -> Option<RangeRequest> {
    request("/v3/kv/range", &format!("{{ {fields} }}"))
}

#[test]
fn bytes_are_in_any_form_of_base64() {
    for text in ["/+8=", "/+8", "_-8=", "_-8", "/+9=", "/+\\r\\n8=\\n"] {
        assert_eq!(range(&format!(r#""key": "{text}""#)).unwrap().key[..], [255, 239], "{text}");
    }
    for text in ["YQ=", "_+8=", "Y Q==", "Y"] {
        assert_eq!(range(&format!(r#""key": "{text}""#)), None, "{text}");
    }
}

#[test]
fn a_number_is_accepted_in_every_form_that_is_exact() {
    let limit = |text: &str| range(&format!(r#""limit": {text}"#)).map(|range| range.limit);
    for text in ["100", "\"100\"", "100.0", "1e2", "\"1e2\"", "\"0.1E3\"", "\"1000e-1\""] {
        assert_eq!(limit(text), Some(100), "{text}");
    }
    assert_eq!(limit("-9223372036854775808"), Some(i64::MIN));
    for text in ["1.5", "\"\"", "\" 1\"", "true", "[1]", "9223372036854775808", "\"1e99\""] {
        assert_eq!(limit(text), None, "{text}");
    }
}

#[test]
fn fields_have_two_names_and_unknown_ones_are_ignored() {
    let expected = Some(RangeRequest { count_only: true, sort_order: 2, ..Default::default() });
    assert_eq!(range(r#""count_only": true, "sort_order": "DESCEND", "key": null"#), expected);
    assert_eq!(range(r#""countOnly": true, "other": {"a": [1]}, "sortOrder": 2"#), expected);
    for fields in [r#""count_only": true, "countOnly": true"#, r#""count_only": 1"#, r#""a": 1,"#] {
        assert_eq!(range(fields), None, "{fields}");
    }
    for json in ["", " \n", "{} and more"] {
        assert_eq!(request("/v3beta/kv/txn", json), Some(TxnRequest::default()));
    }
    for json in ["null", r#"{"success": [null]}"#, r#"{"compare": [{"version": 1, "value": ""}]}"#]
    {
        assert_eq!(request::<TxnRequest>("/v3/kv/txn", json), None, "{json}");
    }
}

#[test]
fn responses_have_large_numbers_as_text_and_no_defaults() {
    let json = |path, message: Vec<u8>| Route::find(path).unwrap().response(&message).unwrap();
    let header = Some(ResponseHeader::default());
    let hash = HashKvResponse { header, hash: 7, compact_revision: -1, hash_revision: 0 };
    let expected = r#"{"header":{},"hash":7,"compact_revision":"-1"}"#;
    assert_eq!(json("/v3/maintenance/hashkv", hash.encode_to_vec()), expected);
    let alarms = [(u64::MAX, 1), (0, 9)].map(|(member_id, alarm)| AlarmMember { member_id, alarm });
    let alarms = AlarmResponse { header: None, alarms: alarms.to_vec() };
    let expected =
        r#"{"alarms":[{"memberID":"18446744073709551615","alarm":"NOSPACE"},{"alarm":9}]}"#;
    assert_eq!(json("/v3/maintenance/alarm", alarms.encode_to_vec()), expected);
}

#[test]
fn a_request_ends_at_its_last_brace_however_it_arrives() {
    let first = r#"{"a": {"b": "}\"}\\"}}"#;
    let all = format!("{first} {{}}");
    for arrived in 0..first.len() {
        let mut splitter = Splitter::default();
        assert_eq!(splitter.next_length(&all.as_bytes()[..arrived]), None);
        assert_eq!(splitter.next_length(all.as_bytes()), Some(first.len()));
        assert_eq!(splitter.next_length(b" {}"), Some(1));
        assert_eq!(splitter.next_length(b"{}"), Some(2));
    }
}
