//! Flags that only some systems have. Any other system may use their names for flags of its own.

use std::marker::PhantomData;
use std::ops::Deref;

use clap::{ArgMatches, Args, Command, FromArgMatches};

use super::definition::{Replication, System};

/// A group of such flags. Its default stands for their absence.
pub trait Offer: Args + Default {
    fn is_offered<S: System>() -> bool;
}

/// The flags `A`, if the system `S` has them.
pub struct Offered<A, S>(A, PhantomData<fn() -> S>);

// The flag of `serve` for a worker.
#[derive(Args, Default)]
pub struct RoleFlag {
    /// Join without a seat: this node then holds none of the replicated state, has no vote, and
    /// does not count towards the 64 members
    #[arg(long, value_name = "ROLE", requires = "join",
        conflicts_with_all = ["learner", "rejoin", "force_new_cluster"])]
    pub role: Option<String>,
}

// The flag of `up` and `chaos` for workers.
#[derive(Args, Default)]
pub struct WorkersFlag {
    /// The number of further nodes that join without a seat, as with `serve --role`
    #[arg(long, value_name = "COUNT", default_value_t = 0,
        value_parser = clap::value_parser!(u16).range(..=200))]
    pub workers: u16,
}

// The flag of every node for the number of voters.
#[derive(Args, Default)]
pub struct VotersFlag {
    /// Let only this many members vote. The others are spares, which take the place of a voter that
    /// is removed or silent for 30 s. The flag of the leader counts [default: all vote]
    #[arg(long, value_name = "COUNT", value_parser = voters)]
    pub voters: Option<usize>,
}

impl Offer for RoleFlag {
    fn is_offered<S: System>() -> bool {
        S::WORKER_ROLE.is_some()
    }
}

impl Offer for WorkersFlag {
    fn is_offered<S: System>() -> bool {
        S::WORKER_ROLE.is_some()
    }
}

impl Offer for VotersFlag {
    fn is_offered<S: System>() -> bool {
        S::Replication::LIMITS_VOTERS
    }
}

impl<A, S> Deref for Offered<A, S> {
    type Target = A;

    fn deref(&self) -> &A {
        &self.0
    }
}

impl<A: Offer, S: System> Args for Offered<A, S> {
    fn augment_args(command: Command) -> Command {
        if A::is_offered::<S>() { A::augment_args(command) } else { command }
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<A: Offer, S: System> FromArgMatches for Offered<A, S> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let flags = if A::is_offered::<S>() { A::from_arg_matches(matches)? } else { A::default() };
        Ok(Offered(flags, PhantomData))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn voters(text: &str) -> Result<usize, &'static str> {
    text.parse().ok().filter(|count| matches!(count, 3 | 5 | 7)).ok_or("choose 3, 5 or 7")
}
