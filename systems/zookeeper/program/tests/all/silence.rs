//! `syncLimit` among real processes.

use rustix::process::{Pid, Signal, kill_process};

use crate::client::{Client, EPHEMERAL, eventually, new_session};
use crate::site::Site;

const IDS: [u16; 3] = [1, 2, 3];

fn leader_among(site: &Site, ids: &[u16]) -> u16 {
    eventually(|| ids.iter().copied().find(|id| site.ask(*id, "srvr").contains("Mode: leader")))
}

fn signal(site: &mut Site, id: u16, signal: Signal) {
    let pid = Pid::from_raw(site.server(id).pid().cast_signed()).unwrap();
    kill_process(pid, signal).unwrap();
}

#[test]
fn a_paused_leader_stays_and_a_killed_or_stopped_one_is_replaced() {
    // A test that waited for this limit of 1,000 s would fail.
    let mut site = Site::new();
    let settings = format!("{}tickTime=100\ninitLimit=10000\nsyncLimit=10000\n", site.lines(&IDS));
    for id in IDS {
        site.start_with(id, &format!("{settings}maxSessionTimeout=40000"), &[]);
    }
    let leader = leader_among(&site, &IDS);
    let others = Vec::from_iter(IDS.into_iter().filter(|id| *id != leader));
    let mut client = site.client(others[0]);
    client.create("/lock", b"", EPHEMERAL).unwrap();
    let mut short = Client::resume(&site.address(others[1], 0), &new_session(2_000));
    let elections = site.metric(others[0], "looking_count");

    signal(&mut site, leader, Signal::STOP);
    // The port closes a silent connection after one or two timeouts of its session.
    assert_eq!(short.frame(), None);
    signal(&mut site, leader, Signal::CONT);
    client.set("/lock", b"1").unwrap();
    assert_eq!(site.metric(others[0], "looking_count"), elections);

    signal(&mut site, leader, Signal::KILL);
    let second = leader_among(&site, &others);
    site.start_with(leader, &settings, &[]);
    site.client(leader).set("/lock", b"2").unwrap();
    site.stop(second);
    site.client(leader).set("/lock", b"3").unwrap();
}
