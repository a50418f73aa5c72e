//! Objects of git that one client prunes while another works in the repository.

use coda::Venus;
use coda::interface::Command;
use coda::venus::Settings;
use coda::volume::Policy;
use replica::Machine;

use crate::support::{Client, Servers, run, two_clients};

const REPOSITORY: &str = "mkdir r; create r/HEAD; mkdir r/objects; mkdir r/objects/pack
    ; mkdir r/objects/ab; write r/objects/ab/01 loose; write r/objects/ab/tmp_obj_x junk
    ; write r/objects/pack/pack-1.idx index";
const PRUNE: &str = "rm r/objects/ab/01; rm r/objects/ab/tmp_obj_x; rmdir r/objects/ab
    ; rm r/objects/pack/pack-1.idx; rm r/objects/pack/pack-1.pack";
const COMMIT: &str = "mkdir r/objects/cd; write r/objects/cd/02 new; write r/branch cd02";

/// The files that a commit may need.
const NEEDED: [&str; 3] =
    ["r/objects/ab/01", "r/objects/pack/pack-1.idx", "r/objects/pack/pack-1.pack"];

/// Returns servers and two clients that have cached a repository, whose pack is not small.
fn with_repository() -> (Servers, Client, Client) {
    let (mut servers, mut earlier, mut later) = two_clients();
    let pack = "p".repeat(70_000);
    run(&mut earlier, &format!("{REPOSITORY}; write r/objects/pack/pack-1.pack {pack}")).unwrap();
    servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
    NEEDED.iter().for_each(|path| servers.download(&mut later, path).unwrap());
    (servers, earlier, later)
}

fn count_needed(client: &Client) -> usize {
    NEEDED.iter().filter_map(|path| client.names().resolve(path.as_bytes())).count()
}

#[test]
fn pruned_objects_return_if_another_client_has_worked_meanwhile_despite_a_crash_at_any_step() {
    for [first, second] in [[PRUNE, COMMIT], [COMMIT, PRUNE]] {
        let (mut servers, mut earlier, mut later) = with_repository();
        run(&mut earlier, first).and(run(&mut later, second)).unwrap();
        servers.sync(&mut earlier).unwrap();
        later.doubt();
        loop {
            let (volume, gfs) = (servers.volume.clone(), servers.gfs.clone());
            let mut copy = Servers { volume, gfs, ..Servers::default() };
            let mut restarted = Venus::recover(later.files().clone(), Settings::new(1 << 20));
            let restarted = restarted.as_mut().unwrap();
            copy.sync(restarted).unwrap();
            assert_eq!(count_needed(restarted), NEEDED.len(), "{second}");
            assert!(restarted.names().objects().eq(copy.volume.names().objects()));
            assert_eq!(restarted.names().resolve(b"r/objects/ab/tmp_obj_x"), None);
            assert_eq!(restarted.names().totals().conflicts, 0);
            if !servers.step(&mut later).unwrap() {
                break;
            }
            assert!(second == PRUNE || count_needed(&later) == NEEDED.len());
        }
    }
}

#[test]
fn pruned_objects_stay_away_if_the_clients_take_turns_or_work_elsewhere() {
    for [seen, first, second] in [
        [COMMIT, "", PRUNE],
        [PRUNE, "", COMMIT],
        ["", PRUNE, "write f other"],
        ["", "write f other", PRUNE],
        ["", &format!("{PRUNE}; rm r/HEAD"), COMMIT],
    ] {
        let (mut servers, mut earlier, mut later) = with_repository();
        run(&mut earlier, seen).unwrap();
        servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
        run(&mut earlier, first).and(run(&mut later, second)).unwrap();
        servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
        assert_eq!(count_needed(&later), 0, "{seen}, {first}, {second}");
    }
}

#[test]
fn a_client_that_has_been_away_for_weeks_keeps_the_objects_too() {
    for [first, second] in [[PRUNE, COMMIT], [COMMIT, PRUNE]] {
        let (mut servers, mut earlier, mut later) = with_repository();
        run(&mut earlier, &format!("{first}; rm f")).and(run(&mut later, second)).unwrap();
        servers.sync(&mut earlier).unwrap();
        for _ in 0..3 {
            servers.time += Policy::default().retention;
            servers.volume.apply(Command::Expire, servers.time);
        }
        servers.sync(&mut later).and(servers.sync(&mut earlier)).unwrap();
        assert_eq!(count_needed(&earlier), NEEDED.len(), "{second}");
        let mut other = servers.client();
        NEEDED.iter().for_each(|path| servers.download(&mut other, path).unwrap());
        later.keep_git_objects(0).unwrap();
        assert_eq!((count_needed(&later), later.names().totals().conflicts), (NEEDED.len(), 0));
    }
}
