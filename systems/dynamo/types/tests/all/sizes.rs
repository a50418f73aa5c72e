//! What commands cost, and how a cache measures its keys.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::commands::{Call, Cost, Plan, execute, find};
use dynamo_types::eviction::Usage;
use dynamo_types::{Edit, Field, Kind, Object, Reply};

use crate::replica::words;

/// Keys that one log writes.
#[derive(Default)]
struct Keys {
    objects: BTreeMap<Bytes, Arc<Object>>,
    /// The bytes of all replies to the requests of plans.
    read: usize,
}

impl Keys {
    fn run(&mut self, line: &str) -> Reply {
        let words = words(line);
        Plan::new(find(&words[0]).unwrap(), &words, 0).serial().run(|call| self.answer(call))
    }

    fn answer(&mut self, call: &Call) -> Vec<Reply> {
        let object = self.objects.entry(call.key.clone()).or_default();
        let mut replies = Vec::new();
        for words in &call.commands {
            replies.push(execute(words, &mut Edit::serial(object, 1, 1, 1)));
        }
        self.read += replies.iter().map(Reply::bytes).sum::<usize>();
        replies
    }

    /// Returns the sets `few`, `some` and `many`, and the sorted set `scored`.
    fn with_sets() -> Keys {
        let members = |count| Vec::from_iter((0..count).map(|it| it.to_string())).join(" ");
        let scored = Vec::from_iter((0..1_000).map(|it| format!("{it} {it}"))).join(" ");
        let mut keys = Keys::default();
        keys.run("sadd few 1 2 x");
        keys.run(&format!("sadd some y {}", members(200)));
        keys.run(&format!("sadd many {}", members(1_000)));
        keys.run(&format!("zadd scored {scored}"));
        keys
    }
}

#[test]
fn an_intersection_or_a_difference_reads_only_what_its_small_source_has() {
    let mut keys = Keys::with_sets();
    for (line, expected, most) in [
        ("sinter many few", "[1 2]", 200),
        ("sdiff few many", "[x]", 200),
        ("sintercard 3 many some few", "2", 200),
        ("sinter many none", "[]", 200),
        ("zinter 2 scored few weights 10 1 withscores", "[1 11 2 21]", 200),
        ("zdiff 2 few scored", "[x]", 200),
        ("sdiff some many", "[y]", 4_000),
        ("sinterstore result many some", "200", 4_000),
    ] {
        keys.read = 0;
        assert_eq!(keys.run(line).to_string(), expected, "{line}");
        assert!(keys.read < most, "{line} reads {} bytes", keys.read);
    }
    assert!(keys.run("sinter none scored").to_string().starts_with("WRONGTYPE"));
}

#[test]
fn a_serial_edit_changes_a_string_in_place_unless_it_is_shared() {
    let mut keys = Keys::default();
    let value = |keys: &Keys| keys.objects[&b"s"[..]].value(&Field::first(Kind::String)).unwrap();
    keys.run("setrange s 100000 x");
    keys.run("append s y");
    let address = value(&keys).as_ptr();
    for line in ["append s z", "setrange s 1 abc", "setbit s 1 1", "bitfield s set u8 32 100"] {
        keys.run(line);
        assert_eq!(value(&keys).as_ptr(), address, "{line}");
    }
    let checkpoint = Keys { objects: keys.objects.clone(), ..Keys::default() };
    keys.run("setrange s 0 !");
    assert!(value(&keys).starts_with(b"!abcd") && value(&checkpoint).starts_with(b"@abcd"));
    assert!(value(&keys).ends_with(b"xyz"));
}

#[test]
fn only_commands_that_may_visit_much_of_a_key_cost_much() {
    let keys = Keys::with_sets();
    let object = &keys.objects[&b"scored"[..]];
    let is_long = |line: &str| {
        let words = words(line);
        let cost: Cost = find(&words[0]).unwrap().cost(&words);
        cost.in_key(Some(object)) > object.memory() / 2
    };
    let short = "zadd k 1 a; lpop k 5; lrange k -9 -1; zrange k 0 9 withscores; expire k 9; \
        zrangebyscore k 0 9 limit 0 9; ltrim k 0 999; xadd k maxlen ~ 999 * a b; setbit k 99 1";
    let long = "del k; set k v; lpop k 999; lrange k 0 -1; zrange k 0 9 byscore; expire k 0; \
        zrangebyscore k 0 9 limit 0 -1; ltrim k 5000 9000; xadd k maxlen 1 * a b; smembers k; \
        setbit k 99999999 1; bitfield k set u8 #9999999 1; srandmember k -9999; sort k";
    short.split("; ").for_each(|line| assert!(!is_long(line), "{line}"));
    long.split("; ").for_each(|line| assert!(is_long(line), "{line}"));
}

#[test]
fn a_frequency_grows_like_a_logarithm_and_decays_by_the_minute() {
    let after = |uses| Usage::new(1).after(uses, 1, 7);
    assert_eq!(after(1).frequency(1), 6);
    assert!((14..26).contains(&after(1_000).frequency(1)));
    assert_eq!(after(1).frequency(120_001), 4);
    let restored = Usage::restored(&words("restore k 0 x idletime 3 freq 77"), 10_000).unwrap();
    assert_eq!((restored.idle_millis(10_000), restored.frequency(10_000)), (3_000, 77));
}
