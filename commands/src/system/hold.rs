//! Decides whether a node can [hold an upgrade](crate::service::hold), before it writes anything.
//!
//! A system with a [`System::UNHELD_FORMAT`] marks each directory that has that format. A log
//! without the mark counts as an older one, so a missing mark only causes a needless refusal.

use std::path::Path;

use node::data_folder::set_mark;
use node::log::has_log;

use super::copies;
use super::definition::System;
use super::join::{LOCAL_TIMEOUT, PeerClient};
use crate::failure::Failure;
use crate::service::hold::{PREVIOUS_RELEASE, refusal, refusal_of_older_data};

/// The question for the number of a node's release. Those up to 4 answer with an error.
pub(super) const QUESTION: &[u8] = br#""release""#;

/// Returns the answer to [`QUESTION`].
pub(super) fn answer() -> Vec<u8> {
    (PREVIOUS_RELEASE + 1).to_string().into()
}

/// Fails if a start would keep the program that has written a directory from opening it again.
pub(super) fn check_directory<S: System>(data: &Path) -> Result<(), Failure> {
    if !has_log(data) {
        return Ok(());
    }
    match S::UNHELD_FORMAT {
        Some((_, version)) if data.join(mark(version)).exists() => Ok(()),
        Some((name, version)) => {
            Err(refusal(data, format!("a node takes {name} {version} at its first start")))
        }
        // Release 4 is the first that notes its address.
        None if !copies::has_address_note(data) => Err(refusal_of_older_data(data)),
        None => Ok(()),
    }
}

/// Fails if a node without a log would take an unheld format in the cluster of an older release.
/// Otherwise the replacement of one node after the other would end the way back.
pub(super) fn check_contacts<S: System>(
    data: &Path,
    client: &PeerClient,
    contacts: &[String],
) -> Result<(), Failure> {
    let Some((name, version)) = S::UNHELD_FORMAT else { return Ok(()) };
    if has_log(data) {
        return Ok(());
    }
    let is_older = |answer: Vec<u8>| serde_json::from_slice::<u8>(&answer).is_err();
    for url in contacts {
        if client.exchange(url, QUESTION, LOCAL_TIMEOUT).is_ok_and(is_older) {
            let why = format!("{url} runs an older release, and a new node takes {name} {version}");
            return Err(refusal(data, why));
        }
    }
    Ok(())
}

/// Notes that a directory has the system's unheld format, or that its new log will have it.
pub(super) fn note_format<S: System>(data: &Path) {
    if let Some((_, version)) = S::UNHELD_FORMAT
        && !data.join(mark(version)).exists()
    {
        // A node must start on a full disk too. Its next start tries again.
        _ = set_mark(data, &mark(version), true);
    }
}

fn mark(version: u64) -> String {
    format!("FORMAT-{version}")
}
