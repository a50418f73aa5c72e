//! One node's clock is wrong, and its clients follow it. The other nodes must not suffer.

use kerberos::admin::{Request, Response};
use kerberos::client::{encode_request, error};
use kerberos::code;
use kerberos::lab::realm::TICKETS;
use kerberos::messages::{Der, KdcRequest, tag};

use crate::support::Site;

const YEAR: i64 = 365 * 86_400;
const SKEWS: [i64; 8] = [-YEAR, -540, 240, 540, 900, 3600, 86_400, YEAR];

fn log_in(site: &mut Site, skew: i64, password: &str) -> Option<i64> {
    site.skew = skew;
    site.log_in("alice", password, TICKETS).err()
}

#[test]
fn logins_and_changes_go_on() {
    for skew in SKEWS {
        let mut site = Site::new();
        for time in (0..1200).step_by(120) {
            site.time = time;
            for clock in [skew, skew, 0] {
                assert_eq!(log_in(&mut site, clock, "alice"), None, "skew {skew} at {time}");
            }
            site.administer(Request::Unlock("alice".into())).unwrap();
        }
    }
}

#[test]
fn a_proof_is_still_used_once() {
    for skew in SKEWS {
        let mut site = Site::new();
        let login = site.attempt("alice", "alice", TICKETS);
        let first = site.send(&login.bytes);
        for later in [0, 1000] {
            assert_eq!(log_in(&mut site, skew + later, "alice"), None);
        }
        site.skew = 0;
        let items = KdcRequest::decode_as(tag::AS_REQ, &login.bytes).unwrap().preauthentication;
        let replay = encode_request(tag::AS_REQ, items.unwrap(), &site.client("alice").body("bob"));
        assert_eq!(error(&site.send(&replay)).code, code::REPEAT, "skew {skew}");
        assert!(site.send(&login.bytes) == first, "skew {skew}");
    }
}

#[test]
fn ten_guesses_lock_a_principal_for_five_minutes_at_every_node() {
    for [one, other] in SKEWS.into_iter().flat_map(|skew| [[0, skew], [skew, 0]]) {
        let mut site = Site::new();
        for clock in [one, other].repeat(5) {
            site.time += 50;
            assert_eq!(log_in(&mut site, clock, "guess"), Some(code::PREAUTH_FAILED));
        }
        for (time, expected) in [(799, Some(code::CLIENT_REVOKED)), (800, None)] {
            site.time = time;
            let errors = [one, other].map(|clock| log_in(&mut site, clock, "alice"));
            assert_eq!(errors, [expected; 2], "clocks {one} and {other} at {time}");
        }
    }
}

#[test]
fn a_lock_from_a_backup_does_not_last() {
    let mut site = Site::new();
    (0..10).for_each(|_| assert!(log_in(&mut site, 0, "guess").is_some()));
    let Ok(Response::Page(page, ..)) = site.administer(Request::Backup(String::new())) else {
        panic!("The backup has a page.")
    };
    let mut restored = Site::new();
    restored.administer(Request::Restore(page)).unwrap();
    restored.time = 300;
    assert_eq!(log_in(&mut restored, 0, "alice"), None);
}
