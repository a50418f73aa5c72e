//! `synod serve --rejoin`: a node that has lost its data joins its cluster again by itself.

use std::os::unix::process::CommandExt;
use std::process::Command;

use server::{Config, Error, JoinVia};

use crate::failure::Failure;

/// Returns whether the node can only go on as a new member, which gets everything from the others.
pub fn has_lost_data(error: &Error) -> bool {
    matches!(error, Error::LostData { .. })
        || matches!(error, Error::Log(log) if log.damaged_file().is_some())
}

/// Returns the configuration of a node that has joined again earlier, or the same one.
pub fn resume(config: Config, via: &JoinVia) -> Result<Config, Failure> {
    if via.members.is_empty() || !server::has_joined(&config.data) {
        return Ok(config);
    }
    let Config { data, listen, tls, .. } = &config;
    let own = config.own_addresses().map_err(fail)?.clone();
    let joined = server::join(data, own, listen.clone(), via, tls.clone()).map_err(fail)?;
    Ok(Config { members: joined.members, me: joined.me, has_joined: true, ..config })
}

/// Joins the cluster again, and starts this program anew with the same arguments. Returns only if
/// one of them fails.
pub fn rejoin(config: &Config, via: &JoinVia) -> Failure {
    let Config { data, listen, tls, .. } = config;
    let joined = config.own_addresses().and_then(|own| {
        server::forget_place(data)?;
        server::join(data, own.clone(), listen.clone(), via, tls.clone())
    });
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
