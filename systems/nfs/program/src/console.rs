//! The figures and the troubles that the console shows. The console of GFS has the files.

use node::admin::Measure::Sum;
use node::admin::{Alert, Profile, Severity};

pub const PROFILE: Profile = Profile::new(
    &[
        ("Calls", Sum("calls")),
        ("Requests in flight to GFS", Sum("gfs_requests")),
        ("Unstable writes", Sum("unstable_writes")),
    ],
    &[Alert::new(
        Sum("lost_writes"),
        Severity::Warning,
        "Unstable writes that have failed since the start of {nodes}: {count}.",
        "Their clients must repeat them. Check GFS:",
        "synod-gfs servers",
    )],
)
.counting("Calls")
.without_removal();
