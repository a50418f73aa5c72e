//! The figures of the console. It names no principal.

use node::admin::Measure::Replicated;
use node::admin::Profile;

pub const PROFILE: Profile = Profile::new(
    &[
        ("Principals", Replicated("kerberos_principals")),
        ("Logins", Replicated("kerberos_logins")),
        ("Wrong passwords", Replicated("kerberos_wrong_passwords")),
        ("Lockouts", Replicated("kerberos_lockouts")),
        ("Refused replays", Replicated("kerberos_replays")),
    ],
    &[],
);
