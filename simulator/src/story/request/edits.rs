//! The single edits of a request's tree: another value, a longer or shorter list, another variant.

use std::collections::{BTreeMap, HashSet};

use model::{NodeId, NodeSet};

use crate::tree::Tree;

/// The most parts of different shapes that are kept for one place. The enums of requests have fewer
/// variants.
const MAX_SPARES: usize = 24;

/// Where a part stands in a tree: the name of the nearest variant, and of the nearest field.
type Place = (&'static str, &'static str);

/// The values that an edit may put into a request.
#[derive(Default)]
pub(super) struct Values {
    pub numbers: Vec<u128>,
    pub strings: Vec<String>,
    pub nodes: Vec<NodeId>,
}

/// Parts of the examples, which an edit may put in the same place of another request.
#[derive(Default)]
pub(super) struct Spares {
    /// Variants, optional values and collections.
    parts: BTreeMap<Place, Vec<Tree>>,
    shapes: HashSet<(Place, Tree)>,
}

impl Spares {
    /// Keeps the parts of an example.
    pub fn add(&mut self, tree: &Tree) {
        self.add_at(("", ""), tree);
    }

    /// Returns all trees that differ from this one by a single edit. Some have the wrong type.
    pub fn edits(&self, tree: &Tree, values: &Values) -> Vec<Tree> {
        self.edits_at(("", ""), tree, values)
    }

    fn add_at(&mut self, place: Place, tree: &Tree) {
        if matches!(tree, Tree::Variant(..) | Tree::Option(_) | Tree::List(_) | Tree::Map(_)) {
            let parts = self.parts.entry(place).or_default();
            if parts.len() < MAX_SPARES && self.shapes.insert((place, shape(tree))) {
                parts.push(tree.clone());
            }
        }
        parts(place, &mut tree.clone()).into_iter().for_each(|(at, part)| self.add_at(at, part));
    }

    fn edits_at(&self, place: Place, tree: &Tree, values: &Values) -> Vec<Tree> {
        let mut edits = replacements(tree, values);
        let mut copy = tree.clone();
        for (index, (at, part)) in parts(place, &mut copy).into_iter().enumerate() {
            edits.extend(self.edits_at(at, part, values).into_iter().map(|edited| {
                let mut tree = tree.clone();
                *parts(place, &mut tree).swap_remove(index).1 = edited;
                tree
            }));
        }
        let spares = self.parts.get(&place).map_or(&[][..], Vec::as_slice);
        let is_alike =
            |spare: &&Tree| std::mem::discriminant(*spare) == std::mem::discriminant(tree);
        edits.extend(spares.iter().filter(is_alike).cloned());
        // A new element gets its first value at once, because a set drops an element that it has.
        let vary = |part: &Tree| [vec![part.clone()], self.edits_at(place, part, values)].concat();
        match tree {
            Tree::List(items) => {
                let spare = spares.iter().find_map(|spare| match spare {
                    Tree::List(items) => items.first(),
                    _ => None,
                });
                let new = items.last().or(spare).map(vary).unwrap_or_default();
                edits.extend(resized(items, new).map(Tree::List));
            }
            Tree::Map(entries) => {
                let keys = entries.last().map(|(key, _)| vary(key)).unwrap_or_default();
                let values = entries.last().into_iter().map(|(_, value)| value.clone()).cycle();
                edits.extend(
                    resized(entries, keys.into_iter().zip(values).collect()).map(Tree::Map),
                );
            }
            _ => {}
        }
        edits
    }
}

/// Returns the lists that lack one of these items, or have a new one at the end.
fn resized<T: Clone>(items: &[T], new: Vec<T>) -> impl Iterator<Item = Vec<T>> {
    let shorter = (0..items.len()).map(|at| [&items[..at], &items[at + 1..]].concat());
    shorter.chain(new.into_iter().map(move |item| [items, &[item]].concat()))
}

/// Returns the values that may replace a tree without parts. Zero, the empty string and `None` are
/// always among them, because a line often leaves those out.
fn replacements(tree: &Tree, values: &Values) -> Vec<Tree> {
    let numbers = values.numbers.iter().copied().chain([0]);
    let strings = values.strings.iter().cloned().chain([String::new()]);
    let nodes = values.nodes.iter().copied();
    let wrapped = |name, number| Tree::Wrapped(name, Box::new(Tree::Number(number)));
    match tree {
        Tree::Bool(value) => vec![Tree::Bool(!value)],
        Tree::Number(_) => numbers.map(Tree::Number).collect(),
        Tree::Signed(_) => {
            let numbers = numbers.filter_map(|number| i128::try_from(number).ok());
            numbers.flat_map(|number| [number, -number]).map(Tree::Signed).collect()
        }
        Tree::Char(_) => strings.filter_map(|text| text.parse().ok()).map(Tree::Char).collect(),
        Tree::Text(_) => strings.map(Tree::Text).collect(),
        Tree::Bytes(_) => strings.map(|text| Tree::Bytes(text.into_bytes())).collect(),
        Tree::Option(Some(_)) => vec![Tree::Option(None)],
        Tree::Wrapped("NodeId", _) => nodes.map(|node| wrapped("NodeId", node.0.into())).collect(),
        Tree::Wrapped("NodeSet", bits) => {
            let Tree::Number(bits) = **bits else { return Vec::new() };
            let toggled = nodes.chain(NodeSet::from_bits(bits as u64).iter());
            let bit = |node| u128::from(NodeSet::from_iter([node]).bits());
            toggled.map(|node| wrapped("NodeSet", bits ^ bit(node))).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the direct parts of a tree, each with its place. Nodes and their sets have none.
pub(super) fn parts(place: Place, tree: &mut Tree) -> Vec<(Place, &mut Tree)> {
    match tree {
        Tree::Wrapped("NodeId" | "NodeSet", _) => Vec::new(),
        Tree::Variant(_, name, content) => vec![((*name, ""), &mut **content)],
        Tree::Option(Some(content)) | Tree::Wrapped(_, content) => vec![(place, &mut **content)],
        Tree::List(items) | Tree::Row(items) => items.iter_mut().map(|it| (place, it)).collect(),
        Tree::Fields(fields) => {
            fields.iter_mut().map(|(name, it)| ((place.0, *name), it)).collect()
        }
        Tree::Map(entries) => {
            entries.iter_mut().flat_map(|(key, value)| [(place, key), (place, value)]).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns a tree with its outermost choice only: the variant, or whether it is empty.
fn shape(tree: &Tree) -> Tree {
    match tree {
        Tree::Variant(number, name, _) => Tree::Variant(*number, name, Box::new(Tree::Unit)),
        Tree::Option(content) => Tree::Option(content.as_deref().map(shape).map(Box::new)),
        Tree::List(items) => Tree::List(items.iter().take(1).map(shape).collect()),
        Tree::Map(entries) => Tree::Bool(entries.is_empty()),
        _ => Tree::Unit,
    }
}
