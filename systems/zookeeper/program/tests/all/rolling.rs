//! Changes of the members by edited files and restarts, as operators of ZooKeeper make them.

use crate::client::{Client, eventually};
use crate::site::Site;

fn founded(ids: &[u16]) -> Site {
    let mut site = Site::new();
    ids.iter().for_each(|id| site.start_among(*id, ids));
    site.client(1).create("/kept", b"1", 0).unwrap();
    site
}

fn assert_has_the_data(site: &Site, id: u16) {
    assert_eq!(site.client(id).get("/kept", false).unwrap().0, b"1");
}

#[test]
fn three_servers_grow_to_five_and_move_to_the_last_three() {
    let mut site = founded(&[1, 2, 3]);
    let all = [1, 2, 3, 4, 5];
    let last = [3, 4, 5];
    // Two new servers and one old one are a majority of the new list, and must found nothing.
    for id in [4, 5, 3] {
        site.start_among(id, &all);
        assert_has_the_data(&site, id);
    }
    site.wait_for_voters(3, &all);
    for id in last {
        site.start_among(id, &last);
        assert_has_the_data(&site, id);
    }
    site.stop(1);
    site.stop(2);
    site.wait_for_voters(5, &last);
    // A retired machine that boots again stays out.
    site.start_among(1, &all);
    site.server(1).wait_for_exit();
    site.stop(3);
    site.client(4).create("/two-of-three", b"", 0).unwrap();
}

#[test]
fn new_servers_that_start_before_the_old_one_found_no_cluster_of_their_own() {
    let (mut site, all) = (founded(&[1]), [1, 2, 3]);
    site.stop(1);
    site.start_among(2, &all);
    site.start_among(3, &all);
    for id in [2, 3] {
        eventually(|| site.ask(id, "srvr").contains("not currently serving").then_some(()));
    }
    site.start_among(1, &all);
    site.wait_for_voters(1, &all);
    all.iter().for_each(|id| assert_has_the_data(&site, *id));
}

#[test]
fn a_server_that_lists_only_itself_still_needs_its_majority() {
    let mut site = founded(&[1, 2, 3]);
    let handshake = site.client(1).handshake;
    site.stop(2);
    site.stop(3);
    site.start_among(1, &[1]);
    site.server(1).wait_for("ready to serve");
    eventually(|| site.ask(1, "srvr").contains("not currently serving").then_some(()));
    site.start_among(2, &[1, 2, 3]);
    assert_eq!(
        Client::resume(&site.address(1, 0), &handshake).handshake.session,
        handshake.session
    );
}

#[test]
fn a_server_without_its_data_replaces_its_member() {
    let (mut site, all) = (founded(&[1, 2, 3]), [1, 2, 3]);
    site.stop(2);
    std::fs::remove_dir_all(site.data(2)).unwrap();
    site.start_among(2, &all);
    assert_has_the_data(&site, 2);
    site.wait_for_voters(2, &all);
}

#[test]
fn servers_that_require_logins_admit_a_new_one_with_their_passwords() {
    let mut site = Site::new();
    let jaas = site.folder.path().join("jaas");
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    std::fs::write(&jaas, format!("Server {{ {module} user_app=\"secret\"; }};")).unwrap();
    let logins = format!(
        "sessionRequireClientSASLAuth=true\njava.security.auth.login.config={}\n",
        jaas.display()
    );
    site.start_alone(&format!("standaloneEnabled=false\n{logins}"));
    site.start(2, &format!("{logins}{}", site.lines(&[1, 2])));
    site.server(2).wait_for("ready to serve");
    site.wait_for_voters(1, &[1, 2]);
}

#[test]
fn founders_meet_although_only_some_have_all_interfaces_in_their_own_lines() {
    for anywhere in [1, 3] {
        let (mut site, all) = (Site::new(), [1, 2, 3]);
        for id in all {
            let mut lines = site.lines(&all);
            if id == anywhere {
                lines = lines.replace(&format!(".{id}=127.0.0.1"), &format!(".{id}=0.0.0.0"));
            }
            site.start(id, &format!("clientPortAddress=127.0.0.1\n{lines}"));
        }
        site.wait_for_voters(1, &all);
    }
}
