//! The figures and the troubles that the console shows. It names no file.

use node::admin::Measure::Replicated;
use node::admin::{Alert, Profile, Severity};

pub const PROFILE: Profile = Profile::new(
    &[
        ("Files and directories", Replicated("coda_objects")),
        ("Data", Replicated("coda_bytes")),
        ("Conflicts", Replicated("coda_conflicts")),
        ("Caches", Replicated("coda_clients")),
    ],
    &[Alert::new(
        Replicated("coda_conflicts"),
        Severity::Notice,
        "Conflicts that nobody has repaired: {count}.",
        "List them in any mount, and resolve each with the command repair:",
        "{program} status",
    )],
);
