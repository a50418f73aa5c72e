//! How a node runs its leaders, announces their routes, and deletes replicas that it does not need.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;

use groups::Event;
use model::{NodeId, Out};
use spanner_keys::Timestamp;

use super::{Node, Stage};
use crate::leader::{Context, Leader};
use crate::message::{Message, Status};
use crate::names::RangeId;
use crate::range::{Preparation, RangeCommand};
use crate::routes::Route;

/// The ticks between two requests for all routes.
const LOCATE_TICKS: u64 = 2;

impl Node {
    /// Runs a handler of a range's leader, if this node is that, and appends its commands.
    pub(super) fn with_leader(
        &mut self,
        id: RangeId,
        out: &mut Out<Node>,
        run: impl FnOnce(&mut Leader, &mut Context<'_, Node>),
    ) {
        let Some((leader, group)) = self.leaders.get_mut(&id).zip(self.groups.get(id)) else {
            return;
        };
        let (range, local) = (group.machine(), &self.local);
        let mut cx = Context {
            range,
            local,
            groups: &self.groups,
            engine: &mut self.engine,
            counts: &mut self.counts,
            numbers: &mut self.numbers,
            out,
        };
        run(leader, &mut cx);
        leader.wake(&mut cx);
        // Raft takes no command during a transfer. They keep their order until it is given up.
        while leader.is_backlog_due
            && let Some(command) = leader.backlog.pop_front()
        {
            if let RangeCommand::Commit { commit, .. }
            | RangeCommand::Vote(Preparation { commit, .. }, _) = &command
            {
                self.groups.commit_early_at(id, commit.gateway);
            }
            if let Err(command) = self.groups.propose(id, command) {
                leader.backlog.push_front(command);
                break;
            }
        }
        leader.is_backlog_due &= !leader.backlog.is_empty();
        if let Some((at, _)) = leader.next_to_unstage(self.local.now) {
            self.large_commits.waiting.insert((at, id));
        }
        self.upkeep.busy.insert(id);
        for held in mem::take(&mut leader.held_answers) {
            self.send_with_confirmations(held, out);
        }
    }

    /// Passes on what has happened in the groups.
    pub(super) fn take_events(&mut self, out: &mut Out<Node>) {
        while let Some(event) = self.groups.take_event() {
            match event {
                Event::Elected(id) => {
                    let Some(group) = self.groups.get(id) else { continue };
                    self.leaders
                        .insert(id, Leader::new(id, group.last().0, group.machine(), &self.local));
                    self.upkeep.news.push(id);
                    self.upkeep.busy.insert(id);
                }
                Event::Applied(id, command, ended) => {
                    self.with_leader(id, out, |leader, cx| leader.applied(&command, ended, cx));
                    let is_resized =
                        matches!(*command, RangeCommand::Split { .. } | RangeCommand::Absorb(_));
                    self.upkeep.news.extend(is_resized.then_some(id));
                }
                Event::Deposed(id) => {
                    self.leaders.remove(&id);
                    self.upkeep.moving.remove(&id);
                }
            }
        }
    }

    /// Tells all nodes the routes that have changed, or whose turn it is.
    pub(super) fn announce(&mut self, out: &mut Out<Node>) {
        let news = mem::take(&mut self.upkeep.news);
        let routes = Vec::from_iter(news.into_iter().filter_map(|id| self.route(id)));
        for routes in routes.chunks(self.local.settings.batches.routes) {
            self.broadcast(&Message::Routes(routes.to_vec()), out);
        }
        for route in routes {
            self.leaders
                .get_mut(&route.range)
                .into_iter()
                .for_each(|it| it.announced.clone_from(&route.replicas));
            self.learn(route);
        }
    }

    pub(super) fn send_routes(&self, to: NodeId, out: &mut Out<Node>) {
        let routes = Vec::from_iter(self.leaders.keys().filter_map(|id| self.route(*id)));
        for routes in routes.chunks(self.local.settings.batches.routes) {
            // Harmless to forget: a route is only a hint.
            out.send(to, Message::Routes(routes.to_vec()));
        }
    }

    pub(super) fn learn(&mut self, route: Route) {
        if !route.replicas.contains(&self.local.me) && self.groups.get(route.range).is_some() {
            self.upkeep.doubtful.insert(route.range);
        }
        self.upkeep.has_new_routes |= self.local.routes.learn(route);
    }

    /// Visits the busy ranges, and a few others.
    pub(super) fn tick_ranges(&mut self, out: &mut Out<Node>) {
        let (now, retry) = (self.local.now, self.local.settings.retry.max(1));
        self.engine.tick();
        self.publish_status(out);
        self.tick_fitness(out);
        if now >= self.upkeep.locate_at && mem::take(&mut self.gateway.needs_routes) {
            self.upkeep.locate_at = now + LOCATE_TICKS;
            self.broadcast(&Message::Locate, out);
        }
        let first = self.upkeep.cursor.or(now.is_multiple_of(2 * retry).then_some(RangeId(0)));
        let turn = first.into_iter().flat_map(|first| self.groups.from(first)).map(|(id, _)| id);
        let visits = self.local.settings.batches.visits;
        let mut turn = Vec::from_iter(turn.take(visits + 1));
        self.upkeep.cursor = (turn.len() > visits).then(|| turn.pop()).flatten();
        self.upkeep.news.extend(turn.iter().filter(|id| self.leaders.contains_key(id)));
        if first == Some(RangeId(0)) {
            self.begin_closing(out);
            self.find_unused_files(out);
        }
        self.tick_sweeps(&turn);
        self.tick_repairs(out);
        self.tick_scrub(out);
        turn.iter().for_each(|id| self.close_if_behind(*id, out));
        let mut due = mem::take(&mut self.upkeep.busy);
        let busy_leaders = due.iter().filter_map(|id| self.leaders.get(id));
        self.local.hashed_locks = busy_leaders.map(Leader::hashed_locks).sum();
        due.extend(turn.into_iter().chain(mem::take(&mut self.upkeep.doubtful)));
        let time = self.time.now(out.now()).map(|it| Timestamp(it.earliest));
        let live = self.statuses.iter().filter(|(node, _)| self.groups.is_live(**node));
        let hold = live.filter_map(|(_, status)| status.hold).min();
        let limit = self.closing.collectable;
        for id in due {
            self.leave_if_unneeded(id, out);
            self.with_leader(id, out, |leader, cx| leader.tick(horizon(time, hold, cx), limit, cx));
            self.place(id, out);
            let is_busy = self.leaders.get(&id).is_some_and(Leader::is_busy);
            if !is_busy && !self.upkeep.moving.contains(&id) {
                self.upkeep.busy.remove(&id);
            }
        }
    }

    /// Returns the ticks from one visit of an idle replica to the next.
    pub(super) fn round_ticks(&self) -> u64 {
        let visits = self.groups.count().div_ceil(self.local.settings.batches.visits) as u64;
        visits.next_multiple_of(2 * self.local.settings.retry.max(1))
    }

    fn route(&self, id: RangeId) -> Option<Route> {
        let (leader, group) = self.leaders.get(&id).zip(self.groups.get(id))?;
        let (settings, range, (term, slot)) = (&self.local.settings, group.machine(), group.last());
        let window = settings.groups.tick.as_millis() as u64 * settings.load_window;
        Some(Route {
            range: id,
            span: range.head.span.clone(),
            generation: range.head.generation,
            term,
            slot,
            leader: self.local.me,
            replicas: group.members(),
            bytes: range.bytes(),
            load: leader.load() * 1000 / window.max(1),
        })
    }

    /// Deletes a replica whose range was absorbed, or has moved to other nodes.
    pub(crate) fn leave_if_unneeded(&mut self, id: RangeId, out: &mut Out<Node>) {
        let Some(group) = self.groups.get(id) else { return };
        let head = &group.machine().head;
        let Some(route) = self.local.routes.find(&head.span.start) else { return };
        // A range keeps its first key for as long as it exists.
        let is_absorbed = route.range != id && route.generation > head.generation;
        let has_moved = route.range == id
            && !route.replicas.contains(&self.local.me)
            && (route.term, route.slot) >= group.last()
            && !self.leaders.contains_key(&id);
        if has_moved && self.groups.claimant(id).is_some() {
            // The route may be older than this replica, or the roster older than the route.
            self.upkeep.doubtful.insert(id);
        } else if has_moved || is_absorbed {
            self.groups.leave(id, out);
            self.take_events(out);
        }
    }

    fn publish_status(&mut self, out: &mut Out<Node>) {
        let status = Status {
            replicas: self.groups.count() as u64,
            leaders: self.leaders.len() as u64,
            mebibytes: (self.groups.size() >> 20) | Status::FEATURES,
            hold: self.gateway.hold(),
            // A node whose disk fails gives its leaderships away too, and gets none.
            is_stopping: matches!(self.stage, Stage::Stopping(_)) || self.engine.is_stuck(),
        }
        .with_reach(self.count_reach())
        .with_slow_disk(self.upkeep.is_disk_slow);
        let has_changed = self.statuses.insert(self.local.me, status) != Some(status);
        let is_due = self.local.now.is_multiple_of(self.local.settings.retry.max(1));
        if is_due {
            self.groups.peers().for_each(|peer| self.send_locality(peer, out));
            self.member.set_regions(self.local.localities.regions());
        }
        if has_changed || is_due {
            for peer in self.groups.peers() {
                let status = if self.groups.is_live(peer) { status } else { status.deaf() };
                // Harmless to forget: it is repeated.
                out.send(peer, Message::Status(status));
            }
        }
    }

    pub(super) fn take_status(&mut self, from: NodeId, status: Status, out: &mut Out<Node>) {
        if self.statuses.insert(from, status).is_none() {
            self.send_locality(from, out);
        }
    }

    fn send_locality(&self, to: NodeId, out: &mut Out<Node>) {
        if let Some(locality) = &self.local.settings.locality {
            // Harmless to forget: it is repeated.
            out.send(to, Message::Locality(Box::new(locality.clone())));
        }
    }
}

/// Returns the time before which no client needs the versions of a range. A node without the time
/// takes it from the range's last timestamp, which is at most a lease ahead.
fn horizon(time: Option<Timestamp>, hold: Option<Timestamp>, cx: &Context<'_, Node>) -> Timestamp {
    let settings = &cx.local.settings;
    let (time, age) = match time {
        Some(time) => (time, settings.retention),
        None => (cx.range.head.closed, settings.retention + settings.lease),
    };
    let horizon = Timestamp(time.0.saturating_sub(age.as_micros() as u64));
    hold.map_or(horizon, |hold| hold.min(horizon))
}
