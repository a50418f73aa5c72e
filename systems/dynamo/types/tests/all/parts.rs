//! A merge in parts changes what a merge at once does.

use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::{
    Actor, Author, Change, Dot, Edit, Object, Remains, Stamp, VersionVector, commands,
};
use model::Random;

#[derive(Clone, Default)]
struct Copy {
    object: Arc<Object>,
    context: VersionVector,
}

impl Copy {
    fn write(&mut self, actor: u64, verb: &str, members: impl Iterator<Item = u64>) {
        let dot = Dot { actor: Actor(actor), count: self.context.count(Actor(actor)) + 1 };
        let author = Author { dot, stamp: Stamp { time: dot.count, tag: actor }, now: 0 };
        let words = [verb.into(), "k".into()].into_iter().chain(members.map(|it| it.to_string()));
        let mut edit = Edit::new(&mut self.object, author);
        commands::execute(&Vec::from_iter(words.map(Bytes::from)), &mut edit);
        self.context.add(dot);
    }

    fn diverge(&self, actor: u64, random: &mut Random) -> Copy {
        let mut copy = self.clone();
        for verb in ["sadd", "srem", "sadd"] {
            let (first, count) = (random.below(2_000), 1 << random.below(11));
            copy.write(actor, verb, first..first + count);
        }
        copy
    }
}

fn changed(object: &Object, change: &Change) -> Object {
    let mut object = object.clone();
    object.apply(change);
    object
}

#[test]
fn parts_of_any_size_add_up_to_the_difference_and_clones_know_their_changes() {
    let mut common = Copy::default();
    common.write(0, "sadd", 0..1_500);
    for seed in 0..12 {
        let mut random = Random::new(seed);
        let (own, other) = (common.diverge(1, &mut random), common.diverge(2, &mut random));
        let bytes = 1 << random.below(18);
        let mut merged = Object::clone(&own.object);
        let mut after = None;
        loop {
            let section = own.object.section(after, bytes);
            let part = other.object.part(&section, &own.context, 2 * bytes);
            after = section.next(&part);
            merged.apply(&own.object.difference_in(&section, part, &other.context));
            if after.is_none() {
                break;
            }
        }
        let whole = own.object.difference(&own.context, &other.object.entries(), &other.context);
        assert!(merged == changed(&own.object, &whole), "seed {seed}");
        let change = common.object.change_to(&merged, usize::MAX).unwrap();
        assert!(merged == changed(&common.object, &change), "seed {seed}");
        assert_eq!(common.object.change_to(&merged, 0), None);
    }
}

#[test]
fn the_remains_of_a_large_key_are_freed_in_steps() {
    let mut copy = Copy::default();
    copy.write(0, "rpush", 0..40_000);
    let mut remains = Remains::default();
    remains.keep(&copy.object);
    assert_eq!([remains.free(1), remains.free(40_000)], [true, false]);
}
