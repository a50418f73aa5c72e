//! Changes of the members by `reconfig`, in the steps that operators for Kubernetes take.

use std::fs;
use std::path::PathBuf;

use synod_zookeeper::wire::jute::Reader;
use synod_zookeeper::wire::opcode as op;

use crate::client::eventually;
use crate::site::Site;

const RECONFIG_IN_PROGRESS: i32 = -14;

fn line(site: &Site, id: u16, role: &str) -> String {
    format!("server.{id}={}:{}:{role};{}", site.address(id, 1), site.port(id) + 2, site.port(id))
}

fn dynamic_file(site: &Site, id: u16) -> PathBuf {
    site.folder.path().join(format!("{id}.dynamic"))
}

fn start(site: &mut Site, id: u16) {
    let file = dynamic_file(site, id);
    let usual = "standaloneEnabled=false\nreconfigEnabled=true\nskipACL=yes";
    site.start(id, &format!("{usual}\ndynamicConfigFile={}\n", file.display()));
}

/// Returns the configuration after a request at the first server.
fn reconfig(site: &Site, joining: &str, leaving: &str) -> String {
    let mut client = site.client(1);
    let result = eventually(|| {
        let result =
            client.call(op::RECONFIG, |it| it.text(joining).text(leaving).buffer(None).long(-1));
        (result != Err(RECONFIG_IN_PROGRESS)).then_some(result)
    });
    Reader(&result.unwrap()).text().unwrap().into()
}

/// Waits until the file of a server lists exactly these voters.
fn wait_for_file(site: &Site, id: u16, voters: &[u16]) {
    eventually(|| {
        let text = fs::read_to_string(dynamic_file(site, id)).unwrap();
        let lines = text.lines().filter(|line| line.contains(":participant"));
        let keys = lines.map(|line| line.split('=').next().unwrap());
        keys.eq(voters.iter().map(|id| format!("server.{id}"))).then_some(())
    });
}

#[test]
fn a_server_is_added_before_it_starts_and_promoted_by_a_removal_and_an_addition() {
    let mut site = Site::new();
    fs::write(dynamic_file(&site, 1), line(&site, 1, "participant")).unwrap();
    start(&mut site, 1);
    site.client(1).create("/kept", b"1", 0).unwrap();
    for (id, voters) in [(2, &[1, 2][..]), (3, &[1, 2, 3])] {
        let configuration = reconfig(&site, &line(&site, id, "observer"), "");
        fs::write(dynamic_file(&site, id), configuration).unwrap();
        start(&mut site, id);
        eventually(|| site.ask(id, "srvr").contains("Mode: observer").then_some(()));
        reconfig(&site, "", &id.to_string());
        reconfig(&site, &line(&site, id, "participant"), "");
        eventually(|| site.ask(id, "srvr").contains("Mode: follower").then_some(()));
        assert_eq!(site.client(id).get("/kept", false).unwrap().0, b"1");
        voters.iter().for_each(|voter| wait_for_file(&site, *voter, voters));
    }
    // The founder restarts from its rewritten file.
    start(&mut site, 1);
    site.wait_for_voters(1, &[1, 2, 3]);

    reconfig(&site, "", "3");
    [1, 2, 3].into_iter().for_each(|id| wait_for_file(&site, id, &[1, 2]));
    eventually(|| (site.ask(3, "srvr").is_empty() && site.ask(3, "ruok") == "imok").then_some(()));
    // Its volume is kept, and used again by the next growth.
    site.stop(3);
    reconfig(&site, &line(&site, 3, "participant"), "");
    start(&mut site, 3);
    assert_eq!(site.client(3).get("/kept", false).unwrap().0, b"1");
    wait_for_file(&site, 3, &[1, 2, 3]);
}
