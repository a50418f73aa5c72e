//! Whether an account may be the client or the service of a new ticket.

use gss::{Refusal, code, require};

use crate::account::{Account, SERVICE_STRING, attribute};
use crate::principal::{IMPORTED, Principal, is_built_in, is_name_of_user};

/// The string with which a service demands indicators of strong logins. This KDC issues none.
const REQUIRED_INDICATORS: &str = "require_auth";

/// Checks the client of any ticket.
pub fn check_client(account: &Account, now: i64) -> Result<(), Refusal> {
    require(!account.is_expired(now), code::NAME_EXP, "the client's account has expired")?;
    require(!account.is_disabled(), code::CLIENT_REVOKED, "the client's account is disabled")
}

/// Checks the client of a login. One whose password has expired may still change it.
pub fn check_login(account: &Account, changes_password: bool, now: i64) -> Result<(), Refusal> {
    check_client(account, now)?;
    let is_valid = changes_password || !account.needs_new_password(now);
    require(is_valid, code::KEY_EXP, "the password has expired: change it")?;
    let text = "the client needs a hardware token, which this KDC does not support";
    require(!account.has(attribute::REQUIRES_HW_AUTH), code::POLICY, text)
}

/// Checks the service of any ticket.
pub fn check_service(account: &Account, now: i64) -> Result<(), Refusal> {
    require(!account.is_expired(now), code::SERVICE_EXP, "the service's account has expired")?;
    let text = "the service's account is disabled";
    require(!account.is_disabled(), code::S_PRINCIPAL_UNKNOWN, text)?;
    let needs_more = account.has(attribute::REQUIRES_HW_AUTH)
        || account.strings.contains_key(REQUIRED_INDICATORS);
    require(!needs_more, code::POLICY, "the service needs a kind of login that this KDC lacks")
}

/// Checks that a ticket may be encrypted in the key of a principal. The holder of such a ticket can
/// guess that key's password offline, where neither preauthentication nor a lockout applies.
pub fn check_key_of_service(
    name: &str,
    service: &Principal,
    account: &Account,
) -> Result<(), Refusal> {
    let text = "this principal only logs in, and is no service";
    require(!service.rights.is_login_only, code::MUST_USE_USER2USER, text)?;
    // A dump of MIT's does not say whether keys are random.
    let may_have_password =
        service.has_password || (service.id == IMPORTED && is_name_of_user(name));
    // The keys of a trust always come from a password.
    let is_service = is_built_in(name)
        || account.strings.get(SERVICE_STRING).is_some_and(|value| value == "true");
    let text = "this principal has a password, and is no service: see `synod-kerberos modify -h`";
    require(is_service || !may_have_password, code::MUST_USE_USER2USER, text)
}
