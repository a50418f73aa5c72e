//! Members that have no token, and prove the secret of their logins instead.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, thread};

use model::NodeId;
use net::Token;
use node::peers::{Access, LoginSecret};
use node::tls::{Credentials, TlsFiles};
use node::{Address, Engine};

use super::invalid_connections::{connect, frame, hello_with_port, is_closed};
use super::{CLUSTER, TIMEOUT, TestCluster};

fn with_password(password: &str) -> Access {
    Access { login_secret: Some(LoginSecret::Password(password.into())), ..Access::default() }
}

fn start(cluster: &mut TestCluster, index: usize, access: Access) {
    cluster.start(index);
    cluster.node(index).use_access(access);
}

/// Waits until the first two nodes receive new frames from each other.
fn talk(cluster: &mut TestCluster) {
    cluster.received.iter_mut().for_each(Vec::clear);
    cluster.until("frames arrive in both directions", |cluster| {
        cluster.send(0, 1, b"there");
        cluster.send(1, 0, b"back");
        cluster.received[..2].iter().all(|frames| !frames.is_empty())
    });
}

/// Returns whether the first node takes a frame from a caller who only claims a number.
fn admits_unproven(cluster: &mut TestCluster, number: u16) -> bool {
    let hello = hello_with_port(1, CLUSTER, number, 0, ports::reserve_address().port());
    let mut stream = connect(cluster, &[hello, frame(b"unproven")].concat());
    let expected = (NodeId(number), b"unproven".to_vec());
    cluster.received[0].clear();
    cluster.until("the caller is admitted or refused", |cluster| {
        cluster.received[0].contains(&expected) || is_closed(&mut stream)
    });
    cluster.received[0].contains(&expected)
}

#[test]
fn a_stranger_cannot_pose_as_a_running_a_stopped_or_a_new_member() {
    let mut cluster = TestCluster::new(3);
    (0..2).for_each(|index| start(&mut cluster, index, with_password("a")));
    talk(&mut cluster);
    for number in [1, 2, 7] {
        assert!(!admits_unproven(&mut cluster, number), "n{number}");
    }
    talk(&mut cluster);
}

#[test]
fn members_talk_whatever_their_logins_are() {
    let mut switching = with_password("a");
    switching.token = Some(Token::fixed("token"));
    switching.allows_no_token = true;
    for other in [with_password("a"), with_password("b"), Access::default(), switching] {
        let mut cluster = TestCluster::new(2);
        start(&mut cluster, 0, with_password("a"));
        start(&mut cluster, 1, other);
        talk(&mut cluster);
    }
}

#[test]
fn the_port_is_open_only_while_the_files_differ() {
    let folder = tempfile::tempdir().unwrap();
    let files = ["first", "second"].map(|name| folder.path().join(name));
    let mut cluster = TestCluster::new(2);
    for (index, file) in files.iter().enumerate() {
        fs::write(file, "old").unwrap();
        let access =
            Access { login_secret: Some(LoginSecret::File(file.clone())), ..Access::default() };
        start(&mut cluster, index, access);
    }
    talk(&mut cluster);
    fs::write(&files[1], "new").unwrap();
    // Only the connection to the second node is opened again, so that node sees no difference.
    let route = (NodeId(0), cluster.addresses[0].into());
    cluster.node(1).set_removed(vec![NodeId(0)]);
    cluster.node(1).set_removed(Vec::new());
    cluster.node(1).set_peers(&[route]);
    cluster.until("the port is open", |cluster| admits_unproven(cluster, 7));
    talk(&mut cluster);

    let mut stranger = connect(&cluster, &hello_with_port(1, CLUSTER, 8, 0, 1));
    cluster.until("the stranger is admitted", |cluster| cluster.node(0).counters().accepted == 2);
    fs::write(&files[0], "new").unwrap();
    cluster.until("the port is closed", |cluster| !admits_unproven(cluster, 7));
    cluster.until("the stranger is disconnected", |_| is_closed(&mut stranger));
    talk(&mut cluster);
}

#[test]
fn a_sealed_node_refuses_a_stranger_at_the_address_of_a_stopped_member() {
    let folder = tempfile::tempdir().unwrap();
    let mark = folder.path().join("mark");
    let mut sealing = with_password("old");
    sealing.next_login_secret = with_password("new").login_secret;
    sealing.login_mark = Some(mark.clone());
    let mut cluster = TestCluster::new(2);
    start(&mut cluster, 0, sealing.clone());
    start(&mut cluster, 1, with_password("old"));
    cluster.until("the port is sealed", |_| mark.exists());

    for (restarts, stranger) in [(false, with_password("guess")), (true, Access::default())] {
        cluster.stop(1);
        if restarts {
            cluster.stop(0);
            start(&mut cluster, 0, sealing.clone());
        }
        cluster.until("the member is gone", |cluster| !cluster.node(0).is_connected(NodeId(1)));
        start(&mut cluster, 1, stranger);
        cluster.until("the stranger was called often", |cluster| {
            assert!(!cluster.node(0).is_connected(NodeId(1)));
            cluster.node(1).counters().rejected >= 3
        });
        assert!(!admits_unproven(&mut cluster, 1));
    }
    cluster.stop(1);
    start(&mut cluster, 1, with_password("new"));
    talk(&mut cluster);
}

#[test]
fn a_mark_that_cannot_be_created_at_first_is_created_later() {
    let folder = tempfile::tempdir().unwrap();
    let mark = folder.path().join("missing/mark");
    let mut sealing = with_password("key");
    sealing.login_mark = Some(mark.clone());
    let mut cluster = TestCluster::new(2);
    start(&mut cluster, 0, sealing);
    start(&mut cluster, 1, with_password("key"));
    stay_connected(&mut cluster);
    // The seal holds meanwhile.
    cluster.stop(1);
    start(&mut cluster, 1, Access::default());
    cluster.until("the stranger was called often", |it| it.node(1).counters().rejected >= 3);
    assert!(!admits_unproven(&mut cluster, 1));
    fs::create_dir(folder.path().join("missing")).unwrap();
    cluster.until("the port is sealed", |_| mark.exists());
}

#[test]
fn a_sealed_node_takes_answers_only_from_holders_of_the_secret() {
    let folder = tempfile::tempdir().unwrap();
    let files = TlsFiles::self_signed(folder.path(), vec!["127.0.0.1".into()]).unwrap();
    let mut sealed = with_password("key");
    sealed.login_mark = Some(folder.path().join("mark"));
    fs::write(folder.path().join("mark"), "").unwrap();
    for (has_tls, password) in [(false, "key"), (false, "guess"), (true, "key"), (true, "guess")] {
        let tls = has_tls.then(|| Arc::new(Credentials::load(files.clone()).unwrap()));
        let mut cluster = TestCluster::new(1);
        start(&mut cluster, 0, with_password(password));
        if let Some(tls) = &tls {
            cluster.node(0).use_tls(tls.clone());
        }
        let address = Address::from(cluster.addresses[0]);
        let ask = || sealed.ask(&address, tls.as_deref(), Engine::default(), b"?", TIMEOUT);
        let answer = thread::scope(|scope| {
            let asker = scope.spawn(ask);
            cluster.until("the question is settled", |cluster| {
                cluster.node(0).take_questions().for_each(|question| question.answer(b"!"));
                asker.is_finished()
            });
            asker.join().unwrap().map_err(|error| error.kind())
        });
        let expected = match password {
            "key" => Ok(b"!".to_vec()),
            _ => Err(ErrorKind::PermissionDenied),
        };
        assert_eq!(answer, expected, "TLS: {has_tls}");
        let mut keyless = sealed.clone();
        keyless.login_secret = None;
        let answer = keyless.ask(&address, tls.as_deref(), Engine::default(), b"?", TIMEOUT);
        assert_eq!(answer.map_err(|error| error.kind()), Err(ErrorKind::PermissionDenied));
    }
}

#[test]
fn sealed_members_switch_to_a_token_or_to_certificates_one_by_one() {
    for has_tls in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let mut files = TlsFiles::self_signed(folder.path(), vec!["127.0.0.1".into()]).unwrap();
        files.trusted = Some(files.certificate.clone());
        files.requires_certificates = true;
        files.is_self_signed = false;
        let marks = ["first", "second"].map(|name| folder.path().join(name));
        let mut cluster = TestCluster::new(2);
        for round in 0..3 {
            for (index, mark) in marks.iter().enumerate() {
                let mut access = with_password("key");
                access.login_mark = Some(mark.clone());
                access.token = (round > 0 && !has_tls).then(|| Token::fixed("token"));
                access.allows_no_token = round == 1 && !has_tls;
                access.allows_no_tls = round == 1 && has_tls;
                cluster.stop(index);
                start(&mut cluster, index, access);
                if round > 0 && has_tls {
                    cluster.node(index).use_tls(Credentials::load(files.clone()).unwrap().into());
                }
                if round > 0 {
                    stay_connected(&mut cluster);
                }
            }
            cluster.until("both are sealed", |_| marks.iter().all(|mark| mark.exists()));
        }
    }
}

/// Checks that the first two nodes still talk after each has looked at its logins again.
fn stay_connected(cluster: &mut TestCluster) {
    talk(cluster);
    cluster.now += Duration::from_secs(1);
    cluster.run_iteration();
    assert!((0..2).all(|index| cluster.node(index).counters().connected == 1));
    talk(cluster);
}

#[test]
fn a_removed_member_learns_that_even_with_another_secret() {
    let mut cluster = TestCluster::new(2);
    start(&mut cluster, 0, with_password("a"));
    cluster.node(0).set_peers(&[]);
    cluster.node(0).set_removed(vec![NodeId(1)]);
    start(&mut cluster, 1, with_password("b"));
    cluster.until("it knows", |cluster| cluster.node(1).removed_by() == Some(NodeId(0)));
}

#[test]
fn a_question_without_the_secret_is_not_taken_for_that_of_a_member() {
    let mut cluster = TestCluster::new(1);
    start(&mut cluster, 0, with_password("a"));
    let address = Address::from(cluster.addresses[0]);
    for (password, expected) in [("a", true), ("b", false)] {
        let ask = || with_password(password).ask(&address, None, Engine::default(), b"?", TIMEOUT);
        thread::scope(|scope| {
            scope.spawn(ask);
            let mut verdict = None;
            cluster.until("the question arrives", |cluster| {
                verdict = cluster.node(0).take_questions().next().map(|it| it.may_be_from_member());
                verdict.is_some()
            });
            assert_eq!(verdict, Some(expected));
        });
    }
}
