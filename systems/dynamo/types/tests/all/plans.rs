//! Commands on several keys, with failures and other clients between their steps.

use std::collections::BTreeMap;

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::{Call, Plan, error, find, grows};

use crate::replica::{Replica, words};

#[derive(Default)]
struct Keys(BTreeMap<Bytes, Replica>);

impl Keys {
    fn answer(&mut self, call: &Call) -> Vec<Reply> {
        let key = self.0.entry(call.key.clone()).or_default();
        call.commands.iter().map(|words| key.execute(words)).collect()
    }

    fn run(&mut self, line: &str) -> String {
        self.run_with(line, |keys, _, call| keys.answer(call))
    }

    /// Runs a command. The function answers each call, and gets its number.
    fn run_with(
        &mut self,
        line: &str,
        mut answer: impl FnMut(&mut Keys, usize, &Call) -> Vec<Reply>,
    ) -> String {
        let (words, mut count) = (words(line), 0);
        let reply = Plan::new(find(&words[0]).unwrap(), &words, 0).run(|call| {
            count += 1;
            answer(self, count - 1, call)
        });
        reply.to_string()
    }
}

#[test]
fn a_failed_step_loses_nothing() {
    for (start, command, steps, count) in [
        ("rpush a x", "rename a b", 3, "llen"),
        ("sadd a x", "smove a b x", 4, "scard"),
        ("rpush a x", "lmove a b left left", 5, "llen"),
    ] {
        for (failing, has_effect) in (0..steps).flat_map(|step| [(step, false), (step, true)]) {
            let mut keys = Keys::default();
            keys.run(start);
            let reply = keys.run_with(command, |keys, step, call| {
                if step != failing {
                    return keys.answer(call);
                }
                has_effect.then(|| keys.answer(call));
                vec![error("failed"); call.commands.len()]
            });
            assert!(reply.ends_with("ERR failed"), "{command}, step {failing}");
            assert_eq!(reply.starts_with("UNKNOWN"), failing == steps - 1, "{reply}");
            let lengths = ["a", "b"].map(|key| keys.run(&format!("{count} {key}")));
            assert_ne!(lengths, ["0", "0"], "{command}, step {failing}");
        }
    }
}

#[test]
fn a_move_loses_nothing_when_memory_is_full() {
    let mut keys = Keys::default();
    keys.run("rpush a x y");
    let reply = keys.run_with("lmove a b left left", |keys, _, call| {
        if grows(&call.commands[0]) { vec![error("full")] } else { keys.answer(call) }
    });
    assert_eq!([reply, keys.run("lrange a 0 -1")], ["ERR full", "[x y]"]);
}

#[test]
fn two_clients_never_move_the_same_element() {
    for moment in 0..5 {
        let (mut keys, mut other) = (Keys::default(), String::new());
        keys.run("rpush jobs x");
        let own = keys.run_with("lmove jobs a left left", |keys, step, call| {
            (step == moment).then(|| other = keys.run("lmove jobs b left left"));
            keys.answer(call)
        });
        assert_eq!([own, other], if moment < 3 { ["nil", "x"] } else { ["x", "nil"] });
        assert_eq!(keys.run("exists jobs a b"), "1");
    }
}

#[test]
fn a_write_during_a_rename_is_kept() {
    for moment in 0..3 {
        let mut keys = Keys::default();
        keys.run("set a 1 exat 99");
        keys.run_with("rename a b", |keys, step, call| {
            (step == moment).then(|| keys.run("incr a"));
            keys.answer(call)
        });
        assert_eq!([keys.run("mget a b"), keys.run("expiretime b")], ["[nil 2]", "99"]);
    }
}

#[test]
fn an_element_whose_move_has_stopped_can_be_popped_again() {
    let mut keys = Keys::default();
    keys.run("rpush a x y z");
    keys.run_with("lmove a b left left", |keys, step, call| {
        if step < 3 { keys.answer(call) } else { vec![error("failed")] }
    });
    assert_eq!(keys.run("lmove a a left right"), "y");
    assert_eq!(keys.run("lpop a 9"), "[z y]");
    assert_eq!(keys.run("rpop a"), "nil");
    keys.0.values_mut().for_each(|key| key.time += 15_000_000);
    assert_eq!(keys.run("lpop a"), "x");
    assert!(keys.0.values().all(|key| key.object.is_empty()));
}

#[test]
fn a_write_during_a_rename_that_fails_is_kept() {
    for failing in 3..5 {
        let mut keys = Keys::default();
        keys.run("set a 1");
        keys.run_with("rename a b", |keys, step, call| {
            (step == 1).then(|| keys.run("incr a"));
            if step < failing {
                keys.answer(call)
            } else {
                vec![error("failed"); call.commands.len()]
            }
        });
        assert!(keys.run("mget a b").contains('2'), "step {failing}");
    }
}

#[test]
fn opposite_moves_lose_nothing() {
    for (start, there, back) in
        [("sadd a x", "smove a b x", "smove b a x"), ("set a x", "rename a b", "rename b a")]
    {
        for moment in 0..4 {
            let mut keys = Keys::default();
            keys.run(start);
            keys.run_with(there, |keys, step, call| {
                (step == moment).then(|| keys.run(back));
                keys.answer(call)
            });
            assert_eq!(keys.run("exists a b"), "1", "{there}, step {moment}");
        }
    }
}

#[test]
fn a_move_that_outlasts_its_claim_says_that_another_client_may_have_the_element() {
    for (rival, moment) in [("lpop a", 3), ("lpop a", 4), ("lmove a c left left", 4)] {
        let mut keys = Keys::default();
        keys.run("rpush a x");
        let reply = keys.run_with("lmove a b left left", |keys, step, call| {
            if step == moment {
                keys.0.values_mut().for_each(|key| key.time += 15_000_000);
                assert_eq!(keys.run(rival), "x");
            }
            keys.answer(call)
        });
        assert!(reply.starts_with("UNKNOWN"), "{rival}, step {moment}: {reply}");
    }
}

#[test]
fn a_move_that_outlasts_its_claim_succeeds_if_nobody_has_taken_the_element() {
    let mut keys = Keys::default();
    keys.run("rpush a x");
    let reply = keys.run_with("lmove a b left left", |keys, _, call| {
        keys.0.values_mut().for_each(|key| key.time += 15_000_000);
        keys.answer(call)
    });
    assert_eq!([reply, keys.run("exists a")], ["x", "0"]);
}
