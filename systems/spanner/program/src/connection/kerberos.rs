//! Logins with Kerberos: PostgreSQL's method `gss`.

use gss::{MAX_TOKEN, Service, UserNames};
use spanner_sql::Accounts;

use super::End;
use super::socket::{Input, Output};
use crate::protocol::{Startup, backend};

/// Checks that the client has a ticket of its user, and that this user has a role.
pub async fn log_in(
    startup: &Startup,
    (service, names): &(Service, UserNames),
    accounts: &Accounts,
    input: &Input,
    output: &mut Output,
) -> Result<(), End> {
    let user = &startup.user;
    let fail = |why: &str| {
        End::fatal("28000", format!("GSSAPI authentication failed for user \"{user}\": {why}"))
    };
    backend::authentication(&mut output.buffer, backend::GSS, "");
    output.flush().await?;
    let frame = input.next(MAX_TOKEN).await?;
    let (b'p', Ok(token)) = (frame.tag, frame.body) else {
        return Err(End::fatal("08P01", "expected a token of GSSAPI"));
    };
    let login = service.accept(&token).map_err(|refusal| fail(&refusal.text))?;
    let principal = login.client.to_string();
    if *user != principal && names.user(&login.client, &login.service).as_ref() != Some(user) {
        return Err(fail(&format!("the ticket is that of {principal}")));
    }
    check_role(startup, accounts).map_err(|why| fail(&why))?;
    if !login.reply.is_empty() {
        backend::authentication(&mut output.buffer, backend::GSS_CONTINUE, &login.reply);
    }
    Ok(())
}

/// Refuses a user without a role. Such a user has every right, and a realm has many principals.
fn check_role(startup: &Startup, accounts: &Accounts) -> Result<(), String> {
    let user = &startup.user;
    // `none` is a value of the setting `role`, and the predefined roles never log in.
    if ["none", "public"].contains(&user.as_str()) || user.starts_with("pg_") {
        return Err("this name is reserved".into());
    }
    // A session may take any role that exists if its own user has none, as this name cannot.
    let probe = [("user", "\0"), ("database", &startup.database), ("role", user)];
    let session = accounts.connect(&probe.map(|(name, value)| (name.into(), value.into())));
    session.map(drop).map_err(|error| error.message.clone())
}
