//! `synod serve --rejoin`: a node that has lost its data joins its cluster again by itself.

use std::os::unix::process::CommandExt;
use std::process::Command;

use commands::failure::Failure;
use server::{Config, Error, JoinVia};

/// Returns whether the node can only go on as a new member, which gets everything from the others.
pub fn has_lost_data(error: &Error) -> bool {
    matches!(error, Error::LostData { .. })
        || matches!(error, Error::Log(log) if log.damaged_file().is_some())
}

/// Returns whether a founder goes on as a member that joins. A sole founder without a log does so
/// at once, because no other founder could refuse it.
pub fn joins_at_once(config: &Config, via: &JoinVia) -> bool {
    let is_empty = !server::log::exists(&config.data).unwrap_or(false);
    let must_join = config.founders().len() == 1 && is_empty && !via.members.is_empty();
    must_join || server::has_joined(&config.data)
}

/// Returns the configuration of a founder that has joined again, or the same one.
pub fn resume(config: Config, via: &JoinVia) -> Result<Config, Failure> {
    if config.has_joined || !joins_at_once(&config, via) {
        return Ok(config);
    }
    let Config { data, listen, tls, .. } = &config;
    let own = config.own_addresses().map_err(fail)?.clone();
    let joined = server::join(data, own, listen.clone(), via, tls.clone()).map_err(fail)?;
    let Config { me, cluster, members, .. } = joined;
    let names = config.names.get(&config.me).map(|name| (me, name.clone())).into_iter().collect();
    Ok(Config { me, cluster, members, names, has_joined: true, ..config })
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
