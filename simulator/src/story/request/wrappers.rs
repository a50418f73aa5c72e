//! Removes the wrappers that a request has inherited from an example, and that its line does not
//! show. A command of the store would otherwise run on behalf of some random user.

use super::edits::parts;
use super::search::read;
use crate::any::{AnySubject, AnyValue};
use crate::tree::Tree;

/// Returns the request that is displayed alike, and has no needless wrapper.
pub(super) fn without_hidden(subject: &AnySubject, request: AnyValue) -> AnyValue {
    for tree in unwrappings(&request.tree()) {
        // A variant of another enum may be read by its index, but is not written with its name.
        if let Some((plain, line)) = read(subject, tree.clone())
            && line == request.to_string()
            && plain.tree() == tree
        {
            return without_hidden(subject, plain);
        }
    }
    request
}

/// Returns the trees in which one variant is replaced by a variant among its fields.
fn unwrappings(tree: &Tree) -> Vec<Tree> {
    let mut all = Vec::new();
    if let Tree::Variant(_, _, content) = tree
        && let Tree::Fields(fields) = &**content
    {
        let values = fields.iter().map(|(_, value)| value);
        all.extend(values.filter(|it| matches!(it, Tree::Variant(..))).cloned());
    }
    let place = ("", "");
    for (index, (_, part)) in parts(place, &mut tree.clone()).into_iter().enumerate() {
        for unwrapped in unwrappings(part) {
            let mut copy = tree.clone();
            *parts(place, &mut copy).swap_remove(index).1 = unwrapped;
            all.push(copy);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Serialize)]
    enum Command {
        Delete { key: u8 },
        OfUser { user: u8, command: Box<Command> },
    }

    #[test]
    fn a_wrapper_inside_a_request_gives_way_to_its_command() {
        let wrapped = Command::OfUser { user: 1, command: Command::Delete { key: 2 }.into() };
        let plain = Tree::of(&(7u8, Command::Delete { key: 2 }));
        assert_eq!(unwrappings(&plain), []);
        assert_eq!(unwrappings(&Tree::of(&(7u8, wrapped))), [plain]);
    }
}
