//! Random changes of users, roles and members.

use std::collections::BTreeSet;

use ::model::{NodeId, Random};
use exhibit::parameters;
use replica::{Machine, Member, MemberChange};

use super::compared::Compared;
use super::grammar::{Focus, Grammar};
use crate::etcd::{AuthChange, Command, Permission, ROOT};

/// The names of users, and of roles.
const NAMES: &[&str] = &[ROOT, ROOT, "ann", "bob", ""];

/// The addresses of members, so few that some members ask for the same one.
const URLS: &[&str] = &["a", "b", "c", "d"];

/// The number of changes of the users before which a request can have been checked.
const MAX_REVISION: u64 = 32;

parameters! {
    /// The state in which the machines begin.
    pub struct InitialState {
        /// How many random permissions the users have before the run. A run alone is too short to
        /// create a user, a role and several permissions.
        permissions: u64 = 0 => [3, 4, 6, 7, 9, 12, 15, 20],
    }
}

impl InitialState {
    /// Gives a machine its users. An even number of permissions also enables authentication.
    pub(super) fn prepare(&self, machine: &mut Compared) {
        if self.permissions == 0 {
            return;
        }
        let mut apply = |change| machine.apply(Command::Auth(change), 0);
        for name in [ROOT, "ann", "bob"] {
            apply(AuthChange::AddUser { name: name.into(), password: String::new() });
            apply(AuthChange::AddRole { name: name.into() });
            apply(AuthChange::GrantRole { user: name.into(), role: name.into() });
        }
        apply(AuthChange::GrantRole { user: "ann".into(), role: "bob".into() });
        let mut random = Random::new(self.permissions);
        let mut grammar = Grammar::new(&mut random, 1, 0);
        for _ in 0..self.permissions {
            let role = grammar.pick(&["ann", "bob"]).into();
            apply(AuthChange::GrantPermission { role, permission: grammar.permission() });
        }
        if self.permissions.is_multiple_of(2) {
            apply(AuthChange::Enable { secret: [0; 4] });
        }
    }
}

impl Grammar<'_> {
    /// Draws a change of the users, the roles or the members.
    pub(super) fn administration(&mut self) -> Command {
        match self.random.below(4) {
            0 => Command::Member(self.member_change()),
            _ => Command::Auth(self.auth_change()),
        }
    }

    /// Wraps some commands as the server does: with the user that has requested it, or with the
    /// revision of the permissions with which it was checked.
    pub(super) fn on_behalf(&mut self, command: Command) -> Command {
        match self.random.below(if self.focus == Focus::Leases { 3 } else { 16 }) {
            0 => Command::OfUser { user: self.name(), command: command.into() },
            1 => {
                let revision = self.random.below(MAX_REVISION);
                Command::Authorized { revision, command: command.into() }
            }
            _ => command,
        }
    }

    fn name(&mut self) -> String {
        self.pick(NAMES).to_string()
    }

    fn auth_change(&mut self) -> AuthChange {
        let (user, role) = (self.name(), self.name());
        match self.random.below(16) {
            0 | 1 => AuthChange::Enable { secret: [self.random.below(3); 4] },
            2 => AuthChange::Disable,
            3..6 => AuthChange::AddUser { name: user, password: role },
            6 => AuthChange::DeleteUser { name: user },
            7 => AuthChange::ChangePassword { name: user, password: role },
            8..11 => AuthChange::GrantRole { user, role },
            11 => AuthChange::RevokeRole { user, role },
            12 => AuthChange::AddRole { name: role },
            13 => AuthChange::DeleteRole { name: role },
            14 => AuthChange::GrantPermission { role, permission: self.permission() },
            _ => AuthChange::RevokePermission { role, keys: self.keys() },
        }
    }

    fn permission(&mut self) -> Permission {
        let (read, write) = (self.one_in(2), self.one_in(2));
        Permission { keys: self.keys(), read, write }
    }

    fn member(&mut self) -> Member {
        let urls = BTreeSet::from([self.pick(URLS), self.pick(URLS)]);
        Member {
            name: self.name(),
            peers: urls.into_iter().map(String::from).collect(),
            clients: vec![self.pick(URLS).to_string()],
            is_learner: self.one_in(2),
        }
    }

    fn member_change(&mut self) -> MemberChange {
        let node = NodeId(self.random.below(4) as u16);
        match self.random.below(9) {
            0 => MemberChange::Found((0..self.random.below(3)).map(|_| self.member()).collect()),
            1 | 2 => MemberChange::Add(self.member()),
            3 => MemberChange::Remove(node),
            4 => MemberChange::Promote(node),
            5 => MemberChange::Move(node, self.member().peers),
            6 => MemberChange::MarkCorrupt(node),
            7 => MemberChange::ClearCorrupt(self.one_in(2).then_some(node)),
            _ => MemberChange::Publish(node, self.member()),
        }
    }
}
