//! Finds interchangeable nodes, for symmetry reduction.

use model::NodeSet;
use serde::Serialize;
use serde::de::DeserializeOwned;
use simulator::Subject;
use simulator::rename::Symmetry;

/// Groups nodes that have the same requests. The nodes in `among` must not differ in anything else.
pub fn interchangeable_nodes<S>(subject: &S, among: NodeSet) -> Option<Symmetry<S>>
where
    S: Subject<Process: Serialize + DeserializeOwned, Monitor: Serialize + DeserializeOwned>,
{
    let mut groups: Vec<NodeSet> = Vec::new();
    for node in among.iter() {
        let requests = subject.requests(node);
        let has_same_requests = |group: &&mut NodeSet| {
            group.iter().next().is_some_and(|first| subject.requests(first) == requests)
        };
        match groups.iter_mut().find(has_same_requests) {
            Some(group) => _ = group.insert(node),
            None => groups.push([node].into_iter().collect()),
        }
    }
    groups.retain(|group| group.len() > 1);
    (!groups.is_empty()).then(|| Symmetry::of(&groups))
}
