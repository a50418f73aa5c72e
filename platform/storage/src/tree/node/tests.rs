//! Tests of the tree, with blocks and nodes so small that every few writes split or merge some.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec;

use super::*;
use crate::tree::{self, Entry, Numbers, take_number};

const SIZE: usize = 64;

type Tree = tree::Tree<SIZE>;

/// The same entries in an ordered map. A name comes with the complement of the revision, so that
/// the latest one comes first.
type Expected = BTreeMap<(Vec<u8>, i64), Vec<u8>>;

/// Returns a pseudorandom number below `below` (a linear congruential generator).
fn random(seed: &mut u64, below: usize) -> usize {
    *seed = seed.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(0x1405_7b7e_f767_814f);
    (*seed >> 33) as usize % below
}

fn insert(tree: &mut Tree, expected: &mut Expected, name: &[u8], revision: i64, value: &[u8]) {
    let (attributes, value) = value.split_at(value.len() / 8);
    let is_replaced = tree.insert(NewEntry { name, revision, attributes, value });
    let value = [attributes, value].concat();
    let replaced = expected.insert((name.to_vec(), !revision), value);
    assert_eq!(is_replaced, replaced.is_some());
}

fn remove(tree: &mut Tree, expected: &mut Expected, name: &[u8], revision: i64) {
    let is_removed = tree.remove(Position { name, revision });
    assert_eq!(is_removed, expected.remove(&(name.to_vec(), !revision)).is_some());
}

fn value_of(entry: Entry<'_>) -> Vec<u8> {
    [entry.attributes, entry.value].concat()
}

/// Checks the content of a tree, and the invariants of its nodes.
fn check(tree: &Tree, expected: &Expected) {
    let entries = tree.from(Position::FIRST);
    let found = entries.map(|entry| ((entry.name, !entry.revision), value_of(entry)));
    let wanted = expected.iter().map(|((name, order), value)| ((&name[..], *order), value.clone()));
    assert!(found.eq(wanted), "{tree:?} has the entries {expected:?}");
    assert_eq!(tree.len, expected.len());
    let sizes = tree.from(Position::FIRST).map(|entry| entry.size());
    assert_eq!(tree.size, sizes.sum::<usize>());
    check_node(&tree.root, None, None);
}

/// Checks a node whose entries lie after one bound and up to another. Returns its height.
fn check_node(node: &Node<SIZE>, left: Option<Position<'_>>, right: Option<Position<'_>>) -> usize {
    let inner = match node {
        Node::Leaf(block) => {
            let positions: Vec<_> =
                (0..block.len()).map(|index| block.view().get(index).unwrap().position()).collect();
            assert!(positions.is_sorted());
            assert!(left.is_none_or(|left| left < positions[0]));
            assert!(right.is_none_or(|right| *positions.last().unwrap() <= right));
            assert!(block.len() == 1 || block.size() <= SIZE, "The block is not too large.");
            return 0;
        }
        Node::Inner(inner) => inner,
    };
    assert_eq!(inner.bounds.len() + 1, inner.nodes.len());
    assert!(inner.nodes.len() <= MAX_NODES);
    let bounds: Vec<_> = (0..inner.bounds.len())
        .map(|index| inner.bounds.view().get(index).unwrap().position())
        .collect();
    let lefts = [left].into_iter().chain(bounds.iter().copied().map(Some));
    let rights = bounds.iter().copied().map(Some).chain([right]);
    let nodes = inner.nodes.iter().zip(lefts.zip(rights));
    let heights = nodes.map(|(node, (left, right))| {
        assert!(!node.is_empty(), "Only an empty tree has an empty node.");
        check_node(node, left, right)
    });
    let heights: BTreeSet<_> = heights.collect();
    assert_eq!(heights.len(), 1, "All leaves have the same depth.");
    heights.first().unwrap() + 1
}

/// Collects the addresses of all nodes.
fn addresses(node: &Node<SIZE>, into: &mut BTreeSet<usize>) {
    match node {
        Node::Leaf(block) => {
            into.insert(block.view().get(0).map_or(0, |entry| entry.name.as_ptr() as usize));
        }
        Node::Inner(inner) => {
            into.insert(Arc::as_ptr(inner) as usize);
            inner.nodes.iter().for_each(|node| addresses(node, into));
        }
    }
}

#[test]
fn equals_an_ordered_map_and_clones_stay_unchanged() {
    let mut heights = BTreeSet::new();
    for seed in 0..300 {
        let mut seed = seed * 7919 + 1;
        let (mut tree, mut expected) = (Tree::default(), Expected::new());
        let mut clones = Vec::new();
        let keeps = 2 + random(&mut seed, 7);
        for _ in 0..300 {
            let name = &b"aaabbbcccaa"[random(&mut seed, 9)..][..random(&mut seed, 3)];
            let revision = 1 + random(&mut seed, 9) as i64;
            let value = vec![revision as u8; [0, 1, 5, 9, 20, 70][random(&mut seed, 6)]];
            match random(&mut seed, 10) {
                0 if clones.len() < 4 => clones.push((tree.clone(), expected.clone())),
                0 => drop(clones.remove(0)),
                1 if random(&mut seed, 5) == 0 => {
                    tree.remove_before(Position { name, revision });
                    expected = expected.split_off(&(name.to_vec(), !revision));
                }
                2 if random(&mut seed, 10) == 0 => {
                    let end = Position { name: b"c", revision };
                    tree = tree.between(Position { name, revision }, Some(end));
                    let keys = (name.to_vec(), !revision)..(b"c".to_vec(), !revision);
                    expected.retain(|key, _| keys.contains(key));
                }
                number if number < keeps => {
                    insert(&mut tree, &mut expected, name, revision, &value)
                }
                _ => remove(&mut tree, &mut expected, name, revision),
            }
            check(&tree, &expected);
            tree.prefetch([&b""[..], name, b"z"].into_iter().cycle(), true);
            let position = Position { name, revision };
            let found = tree.get(position).map(value_of);
            assert_eq!(found.as_ref(), expected.get(&(name.to_vec(), !revision)));
            let first = tree.from(position).next().map(|entry| (entry.name, !entry.revision));
            let later = expected.range((name.to_vec(), !revision)..).next();
            assert_eq!(first, later.map(|((name, order), _)| (&name[..], *order)));
            heights.insert(check_node(&tree.root, None, None));
        }
        for (clone, expected) in &clones {
            check(clone, expected);
        }
    }
    assert!(heights.len() > 3, "Trees of several heights occurred: {heights:?}");
}

#[test]
fn appending_entries_equals_inserting_them() {
    for mut seed in 0..100 {
        let (mut appended, mut inserted, mut expected) = <(Tree, Tree, Expected)>::default();
        let names: Vec<_> = (0..200_u8).map(|number| [number]).collect();
        for batch in names.chunks(1 + random(&mut seed, 60)) {
            let mut entries = RunWriter::default();
            for name in batch {
                let value = &[7; 70][..[0, 1, 1, 5, 9, 70][random(&mut seed, 6)]];
                insert(&mut inserted, &mut expected, name, 1, value);
                entries.push(NewEntry { name, revision: 1, attributes: &[], value });
            }
            appended.extend(entries.finish());
            check(&appended, &expected);
        }
    }
}

#[test]
fn one_pass_inserts_what_single_insertions_do() {
    for mut seed in 0..100 {
        let (mut bulk, mut single, mut expected) = <(Tree, Tree, Expected)>::default();
        for revision in 1..8 {
            let before = (bulk.clone(), expected.clone());
            let (first, step) = (random(&mut seed, 200) as u8, 1 + random(&mut seed, 20));
            let names: Vec<_> = (first..=255).step_by(step).map(|number| [number]).collect();
            let mut entries = Vec::new();
            for name in &names[..random(&mut seed, names.len() + 1)] {
                let value = &[7; 70][..[0, 0, 1, 5, 70][random(&mut seed, 5)]];
                insert(&mut single, &mut expected, name, revision, value);
                entries.push(NewEntry { name, revision, attributes: &[], value });
            }
            bulk.insert_all(&entries);
            check(&bulk, &expected);
            check(&before.0, &before.1);
        }
    }
}

#[test]
fn blocks_are_packed_once_the_writes_have_moved_elsewhere() {
    fn blocks(node: &Node<SIZE>) -> usize {
        if let Node::Inner(inner) = node { inner.nodes.iter().map(blocks).sum() } else { 1 }
    }
    let (mut tree, mut expected) = (Tree::default(), Expected::new());
    (0..40).rev().for_each(|name| insert(&mut tree, &mut expected, &[name], 1, b""));
    let clone = tree.clone();
    (0..2 * IDLE_WRITES).for_each(|_| insert(&mut tree, &mut expected, &[0], 1, b""));
    assert!(blocks(&tree.root) < blocks(&clone.root));
    check(&tree, &expected);
    check(&clone, &expected);
}

#[test]
fn hints_find_the_same_bound_as_a_plain_search() {
    // Names differ in their length, in zeros, and before or after the bytes that a hint covers.
    let draw = |seed: &mut u64, prefix: usize| {
        let mut name = vec![1; prefix];
        name.extend((0..random(seed, 11)).map(|_| [0, 0, 0, 0, 0, 1, 255][random(seed, 7)]));
        (name, !(random(seed, 4) as i64))
    };
    for mut seed in 0..300 {
        let (prefix, count) = (random(&mut seed, 12), random(&mut seed, 70));
        let sorted: BTreeSet<_> = (0..count).map(|_| draw(&mut seed, prefix)).collect();
        let positions = sorted.iter().map(|(name, order)| Position { name, revision: !order });
        let parts: Vec<_> = positions.map(NewEntry::bound).map(Part::New).collect();
        let built = Bounds::build(&parts);
        let (mut inserted, mut rest) = (Bounds::default(), Vec::from_iter(&sorted));
        while !rest.is_empty() {
            let (name, order) = rest.swap_remove(random(&mut seed, rest.len()));
            let bound = Position { name, revision: !order };
            inserted.insert(inserted.count_before(bound), bound);
        }
        for round in 0..100 {
            let wanted = draw(&mut seed, prefix.saturating_sub(round % 2));
            let position = Position { name: &wanted.0, revision: !wanted.1 };
            let counts = [&built, &inserted].map(|bounds| bounds.count_before(position));
            assert_eq!(counts, [sorted.range(..&wanted).count(); 2], "{wanted:?} in {sorted:?}");
        }
    }
}

/// Calls `visit` with every order of the numbers below `order.len()`.
fn permute(order: &mut Vec<usize>, fixed: usize, visit: &mut impl FnMut(&[usize])) {
    if fixed == order.len() {
        return visit(order);
    }
    for index in fixed..order.len() {
        order.swap(fixed, index);
        permute(order, fixed + 1, visit);
        order.swap(fixed, index);
    }
}

/// A large entry has a block of its own, and four nodes fill an inner node. So five entries cause
/// every kind of split and merge.
#[test]
fn five_small_or_large_entries_in_every_order() {
    const ENTRIES: usize = 5;
    let names: [[u8; 1]; ENTRIES] = core::array::from_fn(|index| [index as u8]);
    let ascending: Vec<usize> = (0..ENTRIES).collect();
    for large in 0..1 << ENTRIES {
        let value = |index: usize| &[7; 40][..if large >> index & 1 == 1 { 40 } else { 9 }];
        permute(&mut ascending.clone(), 0, &mut |order| {
            for (inserted, removed) in [(order, &ascending[..]), (&ascending, order)] {
                let (mut tree, mut expected) = (Tree::default(), Expected::new());
                for &index in inserted {
                    insert(&mut tree, &mut expected, &names[index], 1, value(index));
                    check(&tree, &expected);
                }
                for &index in removed {
                    remove(&mut tree, &mut expected, &names[index], 1);
                    check(&tree, &expected);
                }
            }
        });
    }
}

#[test]
fn a_write_copies_only_the_path_to_its_entry() {
    let mut tree = Tree::default();
    for number in 0..1000_i64 {
        let name = (number * 7919 % 1000).to_be_bytes();
        tree.insert(NewEntry { name: &name, revision: 1, attributes: &[], value: b"value" });
    }
    let height = check_node(&tree.root, None, None);
    let clone = tree.clone();
    let mut before = BTreeSet::new();
    addresses(&clone.root, &mut before);
    for number in 0..1000_i64 {
        let mut tree = clone.clone();
        let name = number.to_be_bytes();
        tree.insert(NewEntry { name: &name, revision: 1, attributes: &[], value: b"other" });
        let mut after = BTreeSet::new();
        addresses(&tree.root, &mut after);
        assert_eq!(after.difference(&before).count(), height + 1, "One node of each level is new.");
    }
}

#[test]
fn a_block_changes_in_place_only_while_nothing_shares_it() {
    let content = |block: &Block| Vec::from_iter(block.entries().map(value_of));
    let mut moves = [0, 0];
    for mut seed in 0..200 {
        let (mut block, mut expected) = (Block::default(), Vec::new());
        for number in 0..40 {
            let value = vec![number; random(&mut seed, 80).saturating_sub(20)];
            let (attributes, rest) = value.split_at(value.len() / 8);
            let entry = NewEntry { name: rest, revision: 1 << number, attributes, value: rest };
            let index = random(&mut seed, expected.len() + 1);
            let clone = (random(&mut seed, 4) == 0).then(|| block.clone());
            let address = block.view().bytes.as_ptr();
            let before = expected.clone();
            if index < expected.len() && random(&mut seed, 3) == 0 {
                block.remove(index, 512);
                expected.remove(index);
            } else {
                block.insert(index, entry, 512);
                expected.insert(index, value.clone());
            }
            clone.inspect(|clone| assert_eq!(content(clone), before));
            assert_eq!(content(&block), expected);
            assert!(block.entries().all(|entry| entry.name == entry.value));
            let sizes = block.entries().map(|entry| entry.size());
            assert_eq!(block.view().content_size(), sizes.sum::<usize>());
            moves[usize::from(address != block.view().bytes.as_ptr())] += 1;
        }
    }
    assert!(moves[0] > moves[1], "Most writes copy nothing: {moves:?}");
}

#[test]
fn equality_and_order_do_not_depend_on_how_a_tree_was_built() {
    let entry = |name| NewEntry { name, revision: 1, attributes: &[], value: b"value" };
    let names: Vec<_> = (0..100_u8).map(|number| [number]).collect();
    let (mut ascending, mut descending) = (Tree::default(), Tree::default());
    for name in &names {
        ascending.insert(entry(name));
    }
    for name in names.iter().rev() {
        descending.insert(entry(name));
    }
    assert_eq!(ascending, descending);
    descending.insert(NewEntry { value: b"valuf", ..entry(&names[50]) });
    assert_ne!(ascending, descending);
}

#[test]
fn a_block_of_more_than_64_kib_has_a_wide_table() {
    let (mut tree, mut expected) = (Tree::default(), Expected::new());
    for (name, size) in [(b"b", 70_000), (b"a", 3), (b"c", 65_500), (b"b", 65_510), (b"d", 1)] {
        for size in size..size + 30 {
            insert(&mut tree, &mut expected, name, 1, &vec![7; size]);
            check(&tree, &expected);
        }
    }
}

#[test]
fn encoded_numbers_sort_like_numbers() {
    let near = |power: u32| [(1_i64 << power) - 1, 1 << power, (1 << power) + 1];
    let mut numbers: Vec<_> = (0..63).flat_map(near).chain([0, i64::MAX]).collect();
    numbers.sort_unstable();
    numbers.dedup();
    let encoded: Vec<_> = numbers.iter().map(|&number| Numbers::from([number, 1])).collect();
    assert!(encoded.is_sorted_by(|a, b| a[..] < b[..]));
    for (number, encoded) in numbers.iter().zip(&encoded) {
        let mut rest = &encoded[..];
        assert_eq!((take_number(&mut rest), take_number(&mut rest)), (*number, 1));
        assert!(rest.is_empty());
    }
    assert_eq!(take_number(&mut &Numbers::from([-1])[..]), -1);
}
