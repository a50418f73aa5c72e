//! The agent's own instances: the commands that change them, and their running checks.
//!
//! A write for each report would reach every agent, and stay in the store's history. So a report or
//! a probe that confirms a result waits for no write. A new output is written after the update
//! interval.
//!
//! The store therefore does not know the last report, and a time to live begins again after a
//! crash. It ends late then, but never early. Only an agent that leaves stores its deadlines. They
//! are times of day, because no other clock outlasts the agent. The next start removes them from
//! the store before it acknowledges a report.
//!
//! A stored deadline can be too early: the clock may have jumped, and old records have estimates.
//! So it decides a check's result, but sessions and the deregistration wait for one more time to
//! live.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use model::{Moment, Out};

use crate::agent::Agent;
use crate::catalog::Catalog;
use crate::gossip::Member;
use crate::instance::{
    CONFIGURED_NODE, Check, CheckDefinition, Health, Instance, Kind, NODE, has_same_source,
};
use crate::interface::{Command, Mutant, Output, Reply, Timer};
use crate::publisher::Publisher;

/// The maximum number of instances of one agent. A machine usually has a few dozen.
pub const MAX_INSTANCES: usize = 10_000;

/// The beginning of the ID of the check that takes an instance out of service.
pub const MAINTENANCE: &str = "_service_maintenance:";

/// The ID of the check that takes all instances of a node out of service.
pub const NODE_MAINTENANCE: &str = "_node_maintenance";

/// The least time for which a critical instance stays. It is Consul's, so programs name shorter
/// ones than they need to start.
const MIN_CRITICAL: Duration = Duration::from_secs(60);

/// The catalogue, with the instances that this agent owns in it.
///
/// Invariant: every check of an own instance has one number, and no number is used again.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Registry {
    me: String,
    /// The IP address of the agent.
    host: String,
    mutant: Option<Mutant>,
    pub catalog: Catalog,
    pub publisher: Publisher,
    /// The number of each check, by its ID.
    numbers: BTreeMap<String, u64>,
    running: BTreeMap<u64, RunningCheck>,
    last_number: u64,
    update_interval: Duration,
    /// The instances whose checks have new outputs. The timer is set while there are any.
    new_outputs: BTreeSet<String>,
    /// Whether a check has been removed or has changed its result since the agent last asked.
    pub has_news: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct RunningCheck {
    instance: String,
    check: String,
    /// The last probes in a row that have succeeded, or failed. Both stay below their thresholds.
    streaks: [u32; 2],
    /// The time of day at which its time to live ends.
    deadline: Option<Moment>,
    /// The time by which its stored deadline may have been too early, until the next report. Its
    /// instance is deregistered that much later, as that report may not be due.
    lost_time: Duration,
    /// Whether its time to live has ended, but the lost time has not. Its sessions still live.
    is_in_doubt: bool,
    /// The output that the store has.
    stored_output: String,
}

impl Registry {
    pub fn new(me: &Member, update_interval: Duration, mutant: Option<Mutant>) -> Registry {
        let (catalog, publisher) = (Catalog::default(), Publisher::new(mutant));
        let (numbers, running) = Default::default();
        Registry {
            me: me.name.clone(),
            host: me.host().to_string(),
            mutant,
            catalog,
            publisher,
            numbers,
            running,
            last_number: 0,
            update_interval,
            new_outputs: BTreeSet::new(),
            has_news: false,
        }
    }

    /// Executes a command. It replies once the store has what the reply says.
    pub fn execute(&mut self, call: u64, command: Command, out: &mut Out<Agent>) {
        // The removal of a missing check may be part of any pending instance.
        let missing = |it: &Registry| it.publisher.last_pending().cloned().unwrap_or_default();
        let (id, result) = match command {
            Command::Register { instance, keeps_checks } => {
                (instance.id.clone(), self.register(instance, keeps_checks, out).map(|()| true))
            }
            Command::Deregister(id) => (id.clone(), Ok(self.deregister(&id, out))),
            Command::AddCheck(id, check) => {
                let owner = if id == NODE { Some(Instance::node(false)) } else { self.own(&id) };
                let is_from_client = owner.as_ref().is_some_and(|it| it.is_from_file);
                let checks = [Check { is_from_client, ..check }].into();
                let instance = owner.map(|it| Instance { checks, ..it });
                (id, instance.map_or(Ok(false), |it| self.register(it, true, out).map(|()| true)))
            }
            Command::RemoveCheck(check) => match self.remove_check(&check, out) {
                Some(id) => (id, Ok(true)),
                None => (missing(self), Ok(false)),
            },
            Command::Report(check, health, output) => match self.owner(&check).cloned() {
                Some(id) => (id, self.report(self.numbers[&check], health, output, out)),
                None => (String::new(), Ok(false)),
            },
            Command::Retag(id, tags) => (id.clone(), self.retag(&id, tags, out)),
        };
        match result {
            Ok(true) => self.publisher.reply(&id, call, Reply::Done, out),
            Ok(false) => self.publisher.reply(&id, call, Reply::NotFound, out),
            Err(why) => out.indicate(Output::Reply(call, Reply::Invalid(why))),
        }
    }

    /// Takes the instances that the store has from before a restart. Their checks keep their
    /// results until the next probe, or the end of their time to live.
    pub fn recover(&mut self, stored: &[Instance], out: &mut Out<Agent>) {
        // A check that has moved is stored twice if only one of two writes has arrived. Writes go
        // in the order of the IDs, so the first instance is the newer one.
        let mut seen = BTreeSet::new();
        for instance in stored {
            let mut own = instance.clone();
            own.touch();
            own.checks.retain(|it| seen.insert(it.definition.id.clone()));
            self.install(&instance.id, Some(own), out);
        }
    }

    /// Ends the request in flight, which has succeeded at this revision.
    pub fn succeed(&mut self, revision: u64, out: &mut Out<Agent>) {
        let shown = self.publisher.written() + 1;
        for instance in self.publisher.take_sent() {
            self.adopt(&instance.settled(revision), shown, out);
        }
        self.publisher.succeed(revision, out);
    }

    /// Marks every instance that the store has otherwise. `shown` is the revision with which the
    /// agent has answered for its unconfirmed changes.
    pub fn compare(&mut self, stored: &[Instance], shown: u64, out: &mut Out<Agent>) {
        for instance in stored {
            self.adopt(instance, shown, out);
        }
        let stored = BTreeMap::from_iter(stored.iter().map(|it| (it.id.as_str(), it)));
        let own = self.catalog.with_node(&self.me).map(|it| it.id.as_str());
        for id in own.chain(stored.keys().copied()) {
            if self.catalog.get(&self.me, id) != stored.get(id).copied() {
                self.publisher.mark(id);
            }
        }
    }

    /// Checks that files leave the instances of clients their checks, and room.
    pub fn check_files(&self, files: &[Instance]) -> Result<(), String> {
        let ids = BTreeSet::from_iter(files.iter().map(|it| &it.id));
        let own = self.catalog.with_node(&self.me);
        let staying = own.filter(|it| !it.is_from_file && !ids.contains(&it.id));
        let staying = BTreeSet::from_iter(staying.map(|it| &it.id));
        let is_instance = |id: &&&String| ![NODE, CONFIGURED_NODE].contains(&id.as_str());
        if staying.iter().chain(&ids).filter(is_instance).count() > MAX_INSTANCES {
            return Err(format!("an agent has at most {MAX_INSTANCES} instances"));
        }
        for id in files.iter().flat_map(|it| &it.checks).map(|it| &it.definition.id) {
            if let Some(owner) = self.owner(id).filter(|owner| staying.contains(owner)) {
                return Err(describe_conflict(id, owner));
            }
        }
        Ok(())
    }

    /// Replaces the instances that files define.
    /// Those that stay keep the checks that clients have added, and their tags if clients may
    /// override them.
    pub fn load(&mut self, mut files: Vec<Instance>, out: &mut Out<Agent>) {
        self.has_news = true;
        // This instance has the revisions of the node, which must not go back. So it stays, empty.
        let has_node = self.catalog.get(&self.me, CONFIGURED_NODE).is_some();
        if has_node && files.iter().all(|it| it.id != CONFIGURED_NODE) {
            files.push(Instance::node(true));
        }
        if let Some(node) = files.iter_mut().find(|it| it.id == CONFIGURED_NODE) {
            node.address.clone_from(&self.host);
        }
        let ids = BTreeSet::from_iter(files.iter().map(|it| &it.id));
        let own = self.catalog.with_node(&self.me);
        let gone = own.filter(|it| it.is_from_file && !ids.contains(&it.id));
        for id in Vec::from_iter(gone.map(|it| it.id.clone())) {
            self.deregister(&id, out);
        }
        // A check that moves between two instances must be free, whichever is registered first.
        for Instance { id, checks, .. } in &files {
            for check in checks.iter().map(|it| &it.definition.id) {
                if self.owner(check).is_some_and(|owner| owner != id && ids.contains(owner)) {
                    self.remove_check(check, out);
                }
            }
        }
        for mut instance in files {
            let id = instance.id.clone();
            if let Some(old) = self.catalog.get(&self.me, &id)
                && old.allows_tag_override
                && instance.allows_tag_override
            {
                instance.tags = old.tags.clone();
            }
            if let Err(why) = self.register(Instance { is_from_file: true, ..instance }, false, out)
            {
                out.indicate(Output::Warning(format!("cannot register {id}: {why}")));
            }
        }
    }

    pub fn publish(&mut self, out: &mut Out<Agent>) {
        let own = |id: &str| {
            let mut instance = self.catalog.get(&self.me, id)?.clone();
            for check in &mut instance.checks {
                if self.running[&self.numbers[&check.definition.id]].stored_output != check.output {
                    check.revisions.modified = 0;
                }
            }
            Some(instance)
        };
        self.publisher.publish(own, out);
    }

    /// Writes the instances whose checks have new outputs.
    pub fn publish_outputs(&mut self) {
        for id in core::mem::take(&mut self.new_outputs) {
            self.publisher.refresh(&id);
        }
    }

    /// Writes the deadlines, and then that the agent has left.
    pub fn leave(&mut self) {
        for running in self.running.values() {
            let check = running.find(&mut self.catalog, &self.me);
            if check.expires != running.deadline {
                check.expires = running.deadline;
                self.publisher.refresh(&running.instance);
            }
        }
        self.publisher.leave();
    }

    /// Returns the result of the check with this ID, as it counts for sessions.
    pub fn result(&self, check: &str) -> Option<Health> {
        let number = self.numbers.get(check)?;
        let health = self.check(*number)?.health;
        Some(if self.running[number].is_in_doubt { Health::Warning } else { health })
    }

    /// Probes again, or ends a time to live.
    pub fn run_check(&mut self, number: u64, out: &mut Out<Agent>) {
        match self.check(number).map(|check| check.definition.kind.clone()) {
            Some(Kind::Probe { target, timeout, .. }) => {
                out.indicate(Output::Probe(number, target, timeout));
            }
            Some(Kind::Ttl(_)) => self.end_ttl(number, out),
            Some(Kind::Maintenance | Kind::External(_)) | None => {}
        }
    }

    /// Counts the result of a probe, unless its check is gone.
    pub fn count_probe(&mut self, number: u64, found: Health, why: String, out: &mut Out<Agent>) {
        let Some(Check { definition, health, .. }) = self.check(number) else { return };
        let Kind::Probe { interval, .. } = definition.kind else { return };
        let is_critical = found == Health::Critical;
        let side = usize::from(is_critical);
        let needed = definition.thresholds[side];
        let needed_to_warn = definition.failures_before_warning;
        let is_change = found != *health;
        out.set(Timer::Check(number), interval..interval);
        let Some(running) = self.running.get_mut(&number) else { return };
        let streak = running.streaks[side] + 1;
        running.streaks = [0, 0];
        running.streaks[side] = streak.min(needed.saturating_sub(1));
        if !is_change || streak >= needed {
            self.update(number, found, why, out);
        } else if is_critical && needed_to_warn > 0 && streak >= needed_to_warn {
            self.update(number, Health::Warning, why, out);
        }
    }

    /// Removes the instance of a check that has been critical for too long.
    pub fn expire(&mut self, number: u64, out: &mut Out<Agent>) {
        let Some(RunningCheck { instance, check, .. }) = self.running.get(&number).cloned() else {
            return;
        };
        self.deregister(&instance, out);
        let text = format!("{instance} is deregistered, because {check} has stayed critical");
        out.indicate(Output::Warning(text));
    }

    /// Adds or replaces an instance. A check that is registered again keeps its status, unless both
    /// its target and the instance's address or port have changed.
    fn register(
        &mut self,
        mut instance: Instance,
        keeps_checks: bool,
        out: &mut Out<Agent>,
    ) -> Result<(), String> {
        let old = self.catalog.get(&self.me, &instance.id);
        if old.is_none() && !instance.is_node() && self.catalog.count(&self.me) >= MAX_INSTANCES {
            return Err(format!("an agent has at most {MAX_INSTANCES} instances"));
        }
        let has_moved =
            old.is_some_and(|old| old.address != instance.address || old.port != instance.port);
        for check in old.into_iter().flat_map(|old| &old.checks) {
            let CheckDefinition { id, kind, .. } = &check.definition;
            match instance.checks.iter_mut().find(|it| it.definition.id == *id) {
                // A client that registers again and again must not interrupt its own service.
                Some(new) if !has_moved || has_same_source(&new.definition.kind, kind) => {
                    new.health = check.health;
                    new.output = check.output.clone();
                    if new.definition == check.definition {
                        new.expires = check.expires;
                    }
                }
                None if keeps_checks || outlasts_definition(check, instance.is_from_file) => {
                    instance.checks.push(check.clone());
                }
                _ => {}
            }
        }
        if let Some(old) = old {
            instance.inherit(old);
        }
        instance.validate()?;
        for Check { definition: CheckDefinition { id, .. }, .. } in &instance.checks {
            if let Some(owner) = self.owner(id).filter(|owner| **owner != instance.id) {
                return Err(describe_conflict(id, owner));
            }
        }
        if old != Some(&instance) {
            self.replace(&instance.id.clone(), Some(instance), out);
        }
        Ok(())
    }

    /// Takes the revisions of an instance from its version in the store.
    fn adopt(&mut self, stored: &Instance, shown: u64, out: &mut Out<Agent>) {
        for check in &stored.checks {
            if let Some(number) = self.numbers.get(&check.definition.id)
                && let Some(running) = self.running.get_mut(number)
            {
                running.stored_output.clone_from(&check.output);
            }
        }
        let Some(own) = self.catalog.get_mut(&self.me, &stored.id) else { return };
        let before = own.clone();
        own.adopt(stored, shown);
        if *own != before {
            out.indicate(Output::changed(own.service.to_ascii_lowercase()));
        }
    }

    /// Returns whether the instance exists.
    fn retag(&mut self, id: &str, tags: Vec<String>, out: &mut Out<Agent>) -> Result<bool, String> {
        let Some(old) = self.own(id) else { return Ok(false) };
        if !old.allows_tag_override {
            return Err(format!("{id:?} is registered without EnableTagOverride"));
        }
        self.register(Instance { tags, ..old }, true, out).map(|()| true)
    }

    /// Returns whether the instance has existed.
    fn deregister(&mut self, id: &str, out: &mut Out<Agent>) -> bool {
        let exists = self.catalog.get(&self.me, id).is_some();
        if exists {
            self.replace(id, None, out);
        }
        exists
    }

    /// Returns the ID of the instance that has had the check.
    fn remove_check(&mut self, check: &str, out: &mut Out<Agent>) -> Option<String> {
        let mut instance = self.own(self.owner(check)?)?;
        instance.checks.retain(|it| it.definition.id != check);
        let id = instance.id.clone();
        let is_empty_node = id == NODE && instance.checks.is_empty();
        self.replace(&id, if is_empty_node { None } else { Some(instance) }, out);
        Some(id)
    }

    fn replace(&mut self, id: &str, instance: Option<Instance>, out: &mut Out<Agent>) {
        self.install(id, instance, out);
        self.publisher.mark(id);
    }

    /// Puts an instance into the catalogue. Its unchanged checks keep running.
    fn install(&mut self, id: &str, instance: Option<Instance>, out: &mut Out<Agent>) {
        let checks = |it: Option<&Instance>| it.map(|it| it.checks.clone()).unwrap_or_default();
        let (old, new) = (checks(self.catalog.get(&self.me, id)), checks(instance.as_ref()));
        let lacks =
            |all: &[Check], one: &Check| all.iter().all(|it| it.definition != one.definition);
        self.catalog.set(&self.me, id, instance, |it| out.indicate(Output::changed(it)));
        let mut beyond_doubt = BTreeSet::new();
        for check in old.iter().filter(|it| lacks(&new, it)) {
            let Some(number) = self.numbers.remove(&check.definition.id) else { continue };
            if self.running.remove(&number).is_some_and(|it| !it.is_in_doubt) {
                beyond_doubt.insert(&check.definition.id);
            }
            self.has_news = true;
            out.cancel(Timer::Check(number));
            out.cancel(Timer::Deregister(number));
            if self.mutant == Some(Mutant::StaleProbe) && number == self.last_number {
                self.last_number -= 1;
            }
        }
        for check in new.iter().filter(|it| lacks(&old, it)) {
            let Check { definition, health, expires, .. } = check;
            self.last_number += 1;
            let number = self.last_number;
            // An earlier start may have stored the expiry while that was still in doubt.
            let is_in_doubt = check.has_expired() && !beyond_doubt.contains(&definition.id);
            let lost_time = match definition.kind {
                Kind::Ttl(time) if expires.is_some() || is_in_doubt => time,
                _ => Duration::ZERO,
            };
            let running = RunningCheck {
                instance: id.into(),
                check: definition.id.clone(),
                streaks: [0, 0],
                deadline: None,
                lost_time,
                is_in_doubt,
                stored_output: String::new(),
            };
            self.numbers.insert(definition.id.clone(), number);
            self.running.insert(number, running);
            watch_for_expiry(number, definition, *health, lost_time, out);
            match definition.kind {
                Kind::Ttl(time) => self.start_ttl(number, time, out),
                _ => self.run_check(number, out),
            }
        }
        assert!(self.numbers.len() == self.running.len(), "Every running check has its own ID.");
    }

    /// Starts a time to live, or what is left of it since the agent has left.
    fn start_ttl(&mut self, number: u64, time: Duration, out: &mut Out<Agent>) {
        let now = out.time_of_day();
        let running = self.running.get_mut(&number).expect("The check has just started.");
        let check = running.find(&mut self.catalog, &self.me);
        let deadline = match check.expires.take() {
            Some(stored) if !running.is_in_doubt => stored.min(now + time),
            _ => now + time,
        };
        running.deadline = Some(deadline);
        let left = deadline - now;
        if left.is_zero() {
            self.run_check(number, out);
        } else {
            out.set(Timer::Check(number), left..left);
        }
    }

    fn end_ttl(&mut self, number: u64, out: &mut Out<Agent>) {
        let has_not_failed = |it: &Check| it.health != Health::Critical || it.has_expired();
        let may_pass = self.check(number).is_some_and(has_not_failed);
        let running = self.running.get_mut(&number).expect("The check runs.");
        self.has_news |= running.is_in_doubt;
        running.is_in_doubt = may_pass && !running.is_in_doubt && !running.lost_time.is_zero();
        if running.is_in_doubt {
            out.set(Timer::Check(number), running.lost_time..running.lost_time);
        }
        self.update(number, Health::Critical, Check::EXPIRED.into(), out);
    }

    fn report(
        &mut self,
        number: u64,
        health: Health,
        output: String,
        out: &mut Out<Agent>,
    ) -> Result<bool, String> {
        let Some(&Kind::Ttl(time)) = self.check(number).map(|it| &it.definition.kind) else {
            return Err("only a check with a TTL takes reports".into());
        };
        out.set(Timer::Check(number), time..time);
        let running = self.running.get_mut(&number).expect("Only a running check takes reports.");
        running.deadline = Some(out.time_of_day() + time);
        running.lost_time = Duration::ZERO;
        self.has_news |= core::mem::take(&mut running.is_in_doubt);
        // An agent that is leaving may have stored the earlier deadline.
        if running.find(&mut self.catalog, &self.me).expires.take().is_some() {
            self.publisher.mark(&running.instance);
        }
        self.update(number, health, output, out);
        Ok(true)
    }

    /// Gives a check a result.
    fn update(&mut self, number: u64, health: Health, output: String, out: &mut Out<Agent>) {
        let Some(running) = self.running.get(&number) else { return };
        let check = running.find(&mut self.catalog, &self.me);
        let old_output = core::mem::take(&mut check.output);
        check.set_output(output);
        if check.health != health {
            check.health = health;
            check.revisions.modified = 0;
            self.has_news = true;
            watch_for_expiry(number, &check.definition, health, running.lost_time, out);
            out.indicate(Output::Checked(running.check.clone(), health, check.output.clone()));
            let instance = self.catalog.get(&self.me, &running.instance);
            let instance = instance.expect("A check stops with its instance.");
            out.indicate(Output::changed(instance.service.to_ascii_lowercase()));
            self.publisher.mark(&running.instance);
        } else if health == Health::Critical && old_output.is_empty() && !check.output.is_empty() {
            // A check begins as critical. If it stays so, other agents should know why at once.
            self.publisher.refresh(&running.instance);
        } else if check.output != old_output {
            if self.new_outputs.is_empty() {
                out.set(Timer::Outputs, self.update_interval..self.update_interval);
            }
            self.new_outputs.insert(running.instance.clone());
        }
    }

    fn own(&self, id: &str) -> Option<Instance> {
        self.catalog.get(&self.me, id).cloned()
    }

    /// Returns the ID of the instance that has a check.
    fn owner(&self, check: &str) -> Option<&String> {
        Some(&self.running.get(self.numbers.get(check)?)?.instance)
    }

    fn check(&self, number: u64) -> Option<&Check> {
        let RunningCheck { instance, check, .. } = self.running.get(&number)?;
        self.catalog.get(&self.me, instance)?.checks.iter().find(|it| it.definition.id == *check)
    }
}

impl RunningCheck {
    /// Returns the check among the instances of the agent `me`.
    fn find<'a>(&self, catalog: &'a mut Catalog, me: &str) -> &'a mut Check {
        let instance = catalog.get_mut(me, &self.instance);
        let instance = instance.expect("A check stops with its instance.");
        let check = instance.checks.iter_mut().find(|it| it.definition.id == self.check);
        check.expect("A check stops when its instance loses it.")
    }
}

fn describe_conflict(check: &str, owner: &str) -> String {
    match owner {
        NODE | CONFIGURED_NODE => format!("the node has a check {check:?}: choose another ID"),
        _ => format!("the check {check:?} belongs to {owner:?}: choose another ID"),
    }
}

/// Returns whether a check stays although a new definition of its instance lacks it.
fn outlasts_definition(check: &Check, is_from_file: bool) -> bool {
    check.definition.kind == Kind::Maintenance || (is_from_file && check.is_from_client)
}

fn watch_for_expiry(
    number: u64,
    check: &CheckDefinition,
    health: Health,
    lost_time: Duration,
    out: &mut Out<Agent>,
) {
    match check.deregister_after {
        Some(time) if health == Health::Critical => {
            let time = time.max(MIN_CRITICAL) + lost_time;
            out.set(Timer::Deregister(number), time..time);
        }
        Some(_) => out.cancel(Timer::Deregister(number)),
        None => {}
    }
}
