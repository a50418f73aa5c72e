//! `synod serve --rejoin`: a node that has lost its data joins its cluster again by itself.

use commands::failure::Failure;
use commands::service::membership::start_again;
use replica::joiner::Intent;
use server::{Applicant, Config, Error, JoinVia, Place};

/// Returns whether the node can only go on as a new member, which gets everything from the others.
pub fn has_lost_data(error: &Error) -> bool {
    matches!(error, Error::LostData { .. })
        || matches!(error, Error::Log(log) if log.damaged_file().is_some())
}

/// Returns the configuration of a founder with a number in its flags, or that of the member which
/// it has become by joining again.
pub fn resume(config: Config, via: &JoinVia) -> Result<Config, Failure> {
    // The server reports a number that the list lacks.
    let Ok(own) = config.own_addresses().cloned() else { return Ok(config) };
    let founders = config.members.values().map(|it| (String::new(), vec![it.peers.to_string()]));
    let given = Place::founder(config.cluster, config.me, founders.collect());
    let place = Applicant::new(&config, &own, via).find_place(Intent::Given(given.clone().into()));
    let place = place.map_err(|error| fail(error.into()))?;
    Ok(if place == given { config } else { place.configure(None, own, config) })
}

/// Joins the cluster again, and starts this program anew with the same arguments. Returns only if
/// one of them fails.
pub fn rejoin(config: &Config, via: &JoinVia) -> Failure {
    let Config { data, listen, tls, .. } = config;
    let joined =
        config.own_addresses().and_then(|own| server::join_again(data, own, listen, via, tls));
    joined.map_or_else(fail, |_| start_again())
}

fn fail(error: Error) -> Failure {
    Failure::new(error.to_string())
}
