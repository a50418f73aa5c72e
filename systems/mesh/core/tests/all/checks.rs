//! Health checks, and the commands that change them.

use std::time::Duration;

use mesh::Health::{Critical, Passing, Warning};
use mesh::{Check, CheckDefinition, Command, Health, Input, Instance, Kind, Reply, Target, Timer};

use crate::support::{Driven, instance};

const SECOND: Duration = Duration::from_secs(1);

fn checked(id: &str, definition: CheckDefinition) -> Instance {
    let check = Check::new(definition, Critical);
    Instance { checks: vec![check], ..instance(id, "", 80) }
}

fn ttl(id: &str) -> CheckDefinition {
    CheckDefinition::new(id.into(), Kind::Ttl(SECOND))
}

fn health(driven: &Driven) -> Vec<Health> {
    driven.agent.locate("web").map(|it| it.health).collect()
}

#[test]
fn a_result_changes_only_after_enough_probes_in_a_row() {
    let kind = Kind::Probe { target: Target::Tcp("a:1".into()), interval: SECOND, timeout: SECOND };
    let definition =
        CheckDefinition { thresholds: [2, 3], ..CheckDefinition::new("c".into(), kind) };
    let mut driven = Driven::started(&[]);
    driven.register(checked("a", definition));
    let found = [Passing, Critical, Passing, Passing, Warning, Critical, Critical, Critical];
    let expected = [Critical, Critical, Critical, Passing, Warning, Warning, Warning, Critical];
    for (found, expected) in found.into_iter().zip(expected) {
        driven.input(Input::Probed(1, found, String::new()));
        assert_eq!(health(&driven), [expected]);
        driven.fire(Timer::Check(1));
    }
}

#[test]
fn failed_probes_make_a_check_warn_before_it_is_critical() {
    let kind = Kind::Probe { target: Target::Tcp("a:1".into()), interval: SECOND, timeout: SECOND };
    let usual = CheckDefinition::new("c".into(), kind);
    let definition = CheckDefinition { thresholds: [1, 3], failures_before_warning: 2, ..usual };
    let mut driven = Driven::started(&[]);
    driven.register(checked("a", definition));
    let found = [Critical, Passing, Critical, Critical, Passing, Critical, Critical, Critical];
    let expected = [Critical, Passing, Passing, Warning, Passing, Passing, Warning, Critical];
    for (found, expected) in found.into_iter().zip(expected) {
        driven.input(Input::Probed(1, found, String::new()));
        assert_eq!(health(&driven), [expected]);
        driven.fire(Timer::Check(1));
    }
}

#[test]
fn a_check_that_warns_after_failures_passes_only_after_enough_successes() {
    let kind = Kind::Probe { target: Target::Tcp("a:1".into()), interval: SECOND, timeout: SECOND };
    let usual = CheckDefinition::new("c".into(), kind);
    let definition = CheckDefinition { thresholds: [2, 3], failures_before_warning: 1, ..usual };
    let mut driven = Driven::started(&[]);
    driven.register(checked("a", definition));
    let found = [Passing, Passing, Critical, Passing, Critical, Critical, Passing, Passing];
    let expected = [Critical, Passing, Warning, Warning, Warning, Warning, Warning, Passing];
    for (found, expected) in found.into_iter().zip(expected) {
        driven.input(Input::Probed(1, found, String::new()));
        assert_eq!(health(&driven), [expected]);
        driven.fire(Timer::Check(1));
    }
}

#[test]
fn a_check_that_a_client_adds_to_an_instance_from_a_file_outlasts_a_reload_and_a_restart() {
    let ids = |driven: &Driven| {
        let checks = &driven.agent.catalog().get("me", "a").unwrap().checks;
        Vec::from_iter(checks.iter().map(|check| check.definition.id.clone()))
    };
    let mut driven = Driven::started(&[]);
    driven.input(Input::Files(vec![checked("a", ttl("old"))]));
    driven.call(Command::AddCheck("a".into(), Check::new(ttl("added"), Critical)));
    driven.input(Input::Files(vec![checked("a", ttl("new"))]));
    assert_eq!(ids(&driven), ["new", "added"]);

    let mut restarted = Driven::new(&[]);
    restarted.stored.extend(driven.agent.catalog().of_agent("me").cloned());
    restarted.input(Input::Files(vec![instance("a", "", 80)]));
    restarted.start();
    assert_eq!(ids(&restarted), ["added"]);
}

#[test]
fn an_instance_that_stops_reporting_becomes_critical_and_is_then_removed() {
    let definition = CheckDefinition { deregister_after: Some(SECOND), ..ttl("c") };
    let mut driven = Driven::started(&[]);
    driven.register(checked("a", definition.clone()));
    assert_eq!(driven.call(Command::Report("c".into(), Passing, "é".repeat(999))), Reply::Done);
    assert!(!driven.timers.contains_key(&Timer::Deregister(1)));
    driven.register(checked("a", definition));
    assert_eq!(health(&driven), [Passing], "the same registration keeps the result");
    driven.fire(Timer::Check(1));
    assert_eq!(health(&driven), [Critical]);
    driven.fire(Timer::Deregister(1));
    assert_eq!(health(&driven), []);
    assert_eq!(driven.call(Command::Report("c".into(), Passing, String::new())), Reply::NotFound);
}

#[test]
fn an_instance_with_as_many_checks_as_allowed_can_enter_maintenance() {
    let mut driven = Driven::started(&[]);
    driven.register(instance("a", "", 80));
    let mut add = |definition| {
        let check = Check::new(definition, Critical);
        driven.call(Command::AddCheck("a".into(), check))
    };
    assert_eq!((0..20).take_while(|id| add(ttl(&id.to_string())) == Reply::Done).count(), 16);
    assert_eq!(add(CheckDefinition::new("down".into(), Kind::Maintenance)), Reply::Done);
}

#[test]
fn a_check_belongs_to_one_instance() {
    let mut driven = Driven::started(&[]);
    driven.register(checked("a", ttl("c")));
    let second = Command::Register { instance: checked("b", ttl("c")), keeps_checks: true };
    assert!(matches!(driven.call(second.clone()), Reply::Invalid(why) if why.contains("belongs")));
    assert_eq!(driven.call(Command::RemoveCheck("c".into())), Reply::Done);
    assert_eq!(driven.call(second), Reply::Done);
    assert_eq!(health(&driven), [Passing, Critical]);
}

#[test]
fn files_replace_only_what_files_have_defined() {
    let mut driven = Driven::started(&[]);
    driven.register(instance("by-http", "", 1));
    driven.input(Input::Files(vec![instance("old", "", 2)]));
    driven.input(Input::Files(vec![instance("new", "", 3)]));
    assert!(driven.agent.locate("web").map(|it| &it.instance.id).eq(["by-http", "new"]));
}

#[test]
fn a_changed_check_keeps_its_result_unless_it_probes_another_process() {
    let probe = |address: &str, interval| {
        let kind = Kind::Probe { target: Target::Tcp(address.into()), interval, timeout: SECOND };
        CheckDefinition::new("c".into(), kind)
    };
    let mut driven = Driven::started(&[]);
    driven.register(checked("a", ttl("c")));
    driven.call(Command::Report("c".into(), Warning, String::new()));
    for (port, definition, expected) in [
        (80, CheckDefinition::new("c".into(), Kind::Ttl(2 * SECOND)), Warning),
        (81, CheckDefinition { notes: "new".into(), ..ttl("c") }, Warning),
        (81, probe("a:1", SECOND), Warning),
        (81, probe("a:2", SECOND), Warning),
        (82, probe("a:2", 2 * SECOND), Warning),
        (83, probe("a:3", SECOND), Critical),
    ] {
        driven.register(Instance { port, ..checked("a", definition.clone()) });
        assert_eq!(health(&driven), [expected], "{definition:?}");
    }
}

#[test]
fn a_critical_instance_stays_for_at_least_a_minute() {
    for (given, expected) in [(5, 60), (90, 90)] {
        let mut driven = Driven::started(&[]);
        let deregister_after = Some(given * SECOND);
        driven.register(checked("a", CheckDefinition { deregister_after, ..ttl("c") }));
        assert_eq!(driven.timers[&Timer::Deregister(1)], expected * SECOND);
    }
}

#[test]
fn a_check_that_a_restart_finds_in_two_instances_stays_with_the_first() {
    let mut driven = Driven::new(&[]);
    driven.stored = vec![checked("a", ttl("moved")), checked("b", ttl("moved"))];
    driven.start();
    assert_eq!(driven.call(Command::Report("moved".into(), Warning, String::new())), Reply::Done);
    assert_eq!(health(&driven), [Warning, Passing]);
    assert_eq!(driven.call(Command::Deregister("b".into())), Reply::Done);
    driven.fire(Timer::Check(1));
    assert_eq!(health(&driven), [Critical]);
}
