//! Close-to-open consistency: a program that opens a file reads what was closed before, or later
//! writes. No call fails that would succeed on a local disk.

use std::collections::{BTreeMap, BTreeSet};

use model::{NodeId, NodeSet};
use monitors::Monitor;

use super::interface::{Action, Indication, Request, file_name};

/// Checks the results of all clients.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct CloseToOpen {
    /// Whether a read of a file that is still open must be current too, which NFS does not promise.
    pub is_linearizable: bool,
    /// The last save that has ended, for each file.
    closed: BTreeMap<u8, u64>,
    /// The saves whose writes GFS may never have recorded, because their client has crashed or has
    /// sent them again under new xids. Like any failed write of GFS, they can take effect later.
    doubtful: BTreeSet<(u8, u64)>,
    /// The request of each client, and for a read the values that it may return.
    running: BTreeMap<NodeId, (Request, BTreeSet<u64>)>,
}

impl CloseToOpen {
    /// Returns the file whose current content a request must read.
    fn source(&self, request: Request) -> Option<u8> {
        match request.action {
            Action::Load { file, .. } => Some(file),
            Action::Reread(file) if self.is_linearizable => Some(file),
            _ => None,
        }
    }

    fn start(&mut self, node: NodeId, request: Request) {
        let mut allowed = BTreeSet::new();
        if let Some(file) = self.source(request) {
            let saves = self.running.values().filter(|it| it.0.action == Action::Save(file));
            allowed.extend(saves.map(|it| it.0.id).chain([self.last_closed(file)]));
        }
        if let Action::Save(file) = request.action {
            for (reader, (other, _)) in self.running.clone() {
                if self.source(other) == Some(file) {
                    self.running.entry(reader).and_modify(|it| _ = it.1.insert(request.id));
                }
            }
        }
        self.running.insert(node, (request, allowed));
    }

    fn last_closed(&self, file: u8) -> u64 {
        self.closed.get(&file).copied().unwrap_or(0)
    }

    fn doubt(&mut self, node: NodeId) {
        if let Some((Request { id, action: Action::Save(file) }, _)) = self.running.get(&node) {
            self.doubtful.insert((*file, *id));
        }
    }
}

impl Monitor<Request, Indication> for CloseToOpen {
    fn indicated(&mut self, node: NodeId, indication: &Indication) -> Result<(), String> {
        match indication {
            Indication::Begun(request) => self.start(node, *request),
            Indication::Resends(_) => self.doubt(node),
            Indication::Failed(id, why) => return Err(format!("#{id} has failed: {why}.")),
            Indication::Done(id) => {
                if let Some((Request { action: Action::Save(file), .. }, _)) =
                    self.running.remove(&node)
                {
                    self.closed.insert(file, *id);
                }
            }
            Indication::Read(id, cells) => {
                let Some((request, allowed)) = self.running.remove(&node) else { return Ok(()) };
                let Some(file) = self.source(request) else { return Ok(()) };
                let is_stale =
                    |it: &&u64| !allowed.contains(it) && !self.doubtful.contains(&(file, **it));
                let (name, last) = (file_name(file), allowed.first().unwrap_or(&0));
                if let Some(stale) = cells.iter().find(is_stale) {
                    return Err(format!(
                        "#{id} has read {stale} from {name}, but #{last} has replaced that and was \
                         closed before."
                    ));
                }
                if let Action::Load { count, .. } = request.action
                    && cells.len() < usize::from(count)
                {
                    return Err(format!("#{id} has found the end of {name} too early."));
                }
            }
        }
        Ok(())
    }

    fn crashed(&mut self, node: NodeId) {
        self.doubt(node);
        self.running.remove(&node);
    }

    fn check_liveness(&self, _: NodeSet) -> Result<(), String> {
        let is_old = |request: &&Request| request.id < simulator::Probes::FIRST;
        match self.running.values().map(|it| &it.0).find(is_old) {
            Some(request) => Err(format!("`{request}` never ends.")),
            None => Ok(()),
        }
    }
}
