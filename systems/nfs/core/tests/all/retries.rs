//! A COMPOUND that a client repeats, because it has missed the reply.

use nfs::lab::Loopback;
use nfs::lab::compound::sequence;
use nfs::wire::v4::Operation::*;
use nfs::wire::v4::*;
use nfs::{Gateway, Settings};

use crate::v4::{MODE, SIZE, attribute, open, run, unchecked, walk};

/// Returns a client that has the empty file `f` open.
fn with_file() -> (Loopback, SessionId, StateId) {
    let mut it = Loopback::new(Settings::default());
    let session = it.create_session("host", 1).unwrap();
    let create = [Putrootfh, open("a", [3, 0], unchecked(0o666))];
    let state = run::<Opened>(&mut it, session, &create).unwrap().state;
    (it, session, state)
}

fn at_new_gateway(it: &mut Loopback, boot: u64, call: &[Operation]) -> Status {
    it.gateway = Gateway::new(Settings::default().into(), boot, None);
    it.compound(call).status
}

fn write(state: StateId) -> Operation {
    Write(WriteArguments { state, offset: 0, stability: Stability::FileSync, data: "abc".into() })
}

#[test]
fn an_append_that_has_run_succeeds_again() {
    for guard in [Verify(attribute(SIZE, &0u64)), Nverify(attribute(SIZE, &3u64))] {
        let (mut it, session, state) = with_file();
        let call = [it.next_sequence(session), Putrootfh, Lookup("f".into()), guard, write(state)];
        assert_eq!(it.compound(&call).status, Status::Ok);
        assert_eq!(at_new_gateway(&mut it, 1, &call), Status::Ok);
        let again = run::<()>(&mut it, session, &call[1..]);
        assert!(matches!(again, Err(Status::NotSame | Status::Same)), "{again:?}");
    }
}

#[test]
fn a_lookup_reports_no_failure_if_a_later_change_has_run() {
    let range = Range { offset: 0, length: 9 };
    let (_, _, state) = with_file();
    for rest in [
        vec![Getfh, Putrootfh, Remove("f".into())],
        vec![write(state)],
        vec![Deallocate(SpaceArguments { state, range })],
        vec![Close(CloseArguments { unused: 0, state })],
    ] {
        let (mut it, session, _) = with_file();
        let call = [vec![it.next_sequence(session)], walk("f"), rest].concat();
        assert_eq!(it.compound(&call).status, Status::Ok);
        it.volume.apply(gfs_names::Command::purge("/f"));
        assert_eq!(at_new_gateway(&mut it, 1, &call), Status::UncachedRetry, "{call:?}");
    }
}

#[test]
fn a_write_that_has_run_is_not_refused_for_a_later_downgrade() {
    let (mut it, session, state) = with_file();
    let call = [it.next_sequence(session), Putrootfh, Lookup("f".into()), write(state)];
    assert_eq!(it.compound(&call).status, Status::Ok);
    let Sequence(second) = sequence(session, 1) else { unreachable!() };
    let downgrade = OpenDowngrade(DowngradeArguments { state, unused: 0, access: 1, deny: 0 });
    let second = Sequence(SequenceArguments { slot: 1, ..second });
    assert_eq!(it.compound(&[second, Putrootfh, Lookup("f".into()), downgrade]).status, Status::Ok);
    assert_eq!(at_new_gateway(&mut it, 1, &call), Status::UncachedRetry);
}

#[test]
fn no_copy_of_a_call_that_has_failed_makes_its_change() {
    let (mut it, session, _) = with_file();
    let call =
        [it.next_sequence(session), Putrootfh, Lookup("d".into()), Putrootfh, Remove("f".into())];
    assert_eq!(it.compound(&call).status, Status::NotFound);
    assert_eq!(at_new_gateway(&mut it, 1, &call), Status::NotFound);
    let mkdir = gfs_names::Change::MakeDirectories(gfs_names::Mode::exactly(0o777));
    it.volume.apply(gfs_names::Command::new("/d", mkdir));
    assert_eq!(at_new_gateway(&mut it, 2, &call), Status::Delay);
    assert_eq!(run(&mut it, session, &walk("f")), Ok(()));
}

#[test]
fn a_call_that_fails_logs_nothing_for_the_reads_that_it_skips() {
    let (mut it, session, _) = with_file();
    it.commands = 0;
    let call = [Putrootfh, Lookup("d".into()), open("a", [1, 0], None), Getfh];
    assert_eq!(run::<()>(&mut it, session, &call), Err(Status::NotFound));
    assert_eq!(it.commands, 0);
}

#[test]
fn an_exclusive_open_with_the_same_verifier_finds_its_file() {
    let plain = How::ExclusivePlain;
    let full = |verifier| {
        How::ExclusiveFull(ExclusiveCreation { verifier, attributes: attribute(MODE, &0o400u32) })
    };
    for how in [plain, full] {
        let mut it = Loopback::new(Settings::default());
        let session = it.create_session("host", 1).unwrap();
        let other = it.create_session("other", 1).unwrap();
        let mut create = |session, verifier| {
            let call = [Putrootfh, open("a", [2, 0], Some(how([verifier; 8])))];
            run::<Opened>(&mut it, session, &call).map(|it| (it.state.number, it.set))
        };
        let first = create(session, 1).unwrap();
        assert_eq!(create(session, 1), Ok(first));
        assert_eq!(create(session, 2), Err(Status::Exists));
        assert_eq!(create(other, 1), Err(Status::Exists));
    }
}
