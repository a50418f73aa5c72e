//! A system's other set of defaults, such as PostgreSQL's for Spanner.
//!
//! A switch chooses it for a new cluster. From then on the data directories decide, and a new
//! member asks the others. So no node changes a guarantee because it is started under another name.

use std::path::Path;

use node::data_folder::set_mark;
use node::log::has_log;
use startup::{LOCAL_TIMEOUT, PeerClient};

use crate::failure::Failure;
use crate::file;

/// The empty file in the data directory of a node with the preset.
const MARK: &str = "PRESET";

/// The question that a node with the preset answers with [`YES`].
pub(super) const QUESTION: &[u8] = br#""preset""#;
const YES: &[u8] = b"true";
const NO: &[u8] = b"false";

/// The switch of a system's preset.
#[derive(Clone, Copy)]
pub struct Preset {
    /// Its long name.
    pub flag: &'static str,
    /// Whether the node has the preset.
    pub is_set: bool,
}

impl Preset {
    /// Describes a switch.
    pub fn new(flag: &'static str, is_set: bool) -> Preset {
        Preset { flag, is_set }
    }

    /// Refuses the switch for a cluster that is known to lack the preset.
    pub(super) fn check(self, of_cluster: Option<bool>) -> Result<(), Failure> {
        if self.is_set && of_cluster == Some(false) {
            return Err(Failure::new(format!(
                "this cluster was founded without --{0}, and keeps its defaults. Start it as \
                 before, or restore a backup into a new cluster with --{0}",
                self.flag
            )));
        }
        Ok(())
    }
}

/// Returns whether the node in a directory has the preset, if it has run before.
pub(super) fn stored(data: &Path) -> Option<bool> {
    has_log(data).then(|| data.join(MARK).exists())
}

/// Notes the choice for a node. It must precede the creation of its log.
pub(super) fn store(data: &Path, is_set: bool) -> Result<(), Failure> {
    set_mark(data, MARK, is_set).map_err(|error| file::fail(data, error))
}

/// Returns whether the first node that answers at one of these peer URLs has the preset.
pub(super) fn ask(client: &PeerClient, urls: &[String]) -> Option<bool> {
    let answer = urls.iter().find_map(|url| client.exchange(url, QUESTION, LOCAL_TIMEOUT).ok())?;
    Some(answer == YES)
}

/// Returns the answer of the running node in a directory to [`QUESTION`].
pub(super) fn answer(data: &Path) -> &'static [u8] {
    if data.join(MARK).exists() { YES } else { NO }
}
