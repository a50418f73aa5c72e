//! The gateway in front of a GFS in memory. `cargo xtask conformance nfs` compares the results of
//! its procedures with nfs-ganesha's, so these tests are about what that comparison cannot see.

mod acls;
mod deferred;
mod exports;
mod failed_opens;
mod fuzz;
mod locks;
mod names;
mod retries;
mod router;
mod sessions;
mod support;
mod transfers;
mod v4;
mod v4_2;

pinned::tests!(nfs::lab::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(nfs::lab::entries());
}

/// In these runs, a host identifies itself while another one with its name reclaims an open.
#[test]
fn hosts_with_one_name_stay_different_clients() {
    let entries = nfs::lab::entries();
    let entry = entries.iter().find(|entry| entry.card.name == "nfs-locks").unwrap();
    let (runs, settings) = (entry.runs().unwrap(), Default::default());
    for seed in [83, 991] {
        let plan = runs.plan(&settings, seed).unwrap();
        assert_eq!(runs.replay(&settings, &plan, 1000, 0).unwrap().violation, None, "seed {seed}");
    }
}
