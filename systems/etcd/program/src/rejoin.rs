//! `synod serve --rejoin`: a node that has lost its data joins its cluster again by itself.

use std::os::unix::process::CommandExt;
use std::process::Command;

use commands::failure::Failure;
use server::{Applicant, Config, Error, Intent, JoinVia, Place};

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
    if let Err(error) = joined {
        return fail(error);
    }
    let program = match std::env::current_exe() {
        Ok(program) => program,
        Err(error) => return Failure::new(format!("cannot find this program: {error}")),
    };
    let error = Command::new(program).args(std::env::args_os().skip(1)).exec();
    Failure::new(format!("cannot start again: {error}"))
}

fn fail(error: Error) -> Failure {
    Failure::new(error.to_string())
}
