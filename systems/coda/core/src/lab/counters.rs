//! Clients that read and raise one counter under locks, on a volume of its own.
//!
//! Their claims are delayed, duplicated and lost, and so are the replies. No two clients may have
//! locks that exclude each other, each holder must read the latest value, and every wait must end.

use replica::Machine as _;

use super::site::{ACCESS, Client, Site};
use crate::Mutant;
use crate::claim::{LEASE, LockMode};
use crate::interface::Command;
use crate::object::{Kind, Link};
use crate::venus::{Error, Goal, Lock, Locks, Moment, OpenMode, Settings, Verdict};
use crate::version::Id;
use crate::volume::Policy;

/// The number of steps with faults, and that of the rounds without them which end every wait.
const STEPS: usize = 300;
const CALM_ROUNDS: usize = 400;

/// The milliseconds that pass in one step, at most.
const MAX_TICK: u64 = 40;

struct Machine {
    client: Client,
    locks: Locks,
    program: Program,
}

#[derive(Clone, Copy, PartialEq)]
enum Program {
    Idle,
    Waiting(Lock),
    Holding(LockMode),
}

struct Run {
    site: Site,
    machines: Vec<Machine>,
    file: Id,
    /// The value that the last writer has left.
    value: u64,
    /// The commands that may still arrive.
    late: Vec<Command>,
}

/// Runs the clients with the calls and faults that a seed chooses.
pub fn check(seed: u64, mutant: Option<Mutant>) -> Result<(), Error> {
    let mut site = Site::new(Policy { mutant, ..Policy::default() }, seed);
    let mut machines = Vec::new();
    for _ in 0..3 {
        let client = site.mount(Settings { mutant, ..Settings::new(1000) })?;
        machines.push(Machine { client, locks: Locks::default(), program: Program::Idle });
    }
    let file = machines[0].client.create(Link::new(Id::ROOT, b"n"), Kind::File, ACCESS, 0)?;
    for machine in &mut machines {
        site.sync(&mut machine.client)?;
        machine.client.open(file, OpenMode::Write, 0)?;
    }
    let mut run = Run { site, machines, file, value: 0, late: Vec::new() };
    (0..STEPS).try_for_each(|_| run.step())?;
    for round in 0..CALM_ROUNDS {
        let index = round % run.machines.len();
        run.site.time += MAX_TICK;
        run.exchange(index, false)?;
        run.site.sync(&mut run.machines[index].client)?;
        if run.machines[index].program != Program::Idle {
            run.run_program(index)?;
        }
        if run.machines.iter().all(|it| it.program == Program::Idle && it.locks.is_idle()) {
            return Ok(());
        }
    }
    Err(Error::Disk("a program waits for its lock forever, or a claim stays".into()))
}

impl Run {
    fn step(&mut self) -> Result<(), Error> {
        let random = &mut self.site.random;
        let index = random.below(self.machines.len() as u64) as usize;
        self.site.time += random.below(MAX_TICK);
        match random.below(16) {
            0..6 => return self.run_program(index),
            6..11 => return self.exchange(index, true),
            11..14 => return self.site.sync(&mut self.machines[index].client),
            14 if !self.late.is_empty() => {
                let command = self.late[random.below(self.late.len() as u64) as usize].clone();
                self.site.volume.apply(command, self.site.time);
            }
            _ => self.stall(index),
        }
        Ok(())
    }

    /// Lets all leases end, and perhaps restarts a client. Locks promise nothing across that, so no
    /// program may have one, or unsent writes.
    fn stall(&mut self, index: usize) {
        let is_calm =
            |it: &Machine| !matches!(it.program, Program::Holding(_)) && it.client.is_clean();
        if !self.machines.iter().all(is_calm) || !self.site.random.chance(1, 4) {
            return;
        }
        self.site.time += LEASE;
        if self.site.random.chance(1, 2) {
            self.machines[index].locks = Locks::default();
            self.machines[index].program = Program::Idle;
        }
    }

    fn exchange(&mut self, index: usize, has_faults: bool) -> Result<(), Error> {
        let now = self.site.time;
        let Machine { client, locks, .. } = &mut self.machines[index];
        let Some(command) = locks.step(client, now) else { return Ok(()) };
        self.late.push(command.clone());
        let fate = if has_faults { self.site.random.below(8) } else { u64::MAX };
        if fate == 0 {
            return Ok(());
        }
        let reply = self.site.volume.apply(command, now);
        if fate == 1 { Ok(()) } else { locks.receive(client, reply, now) }
    }

    /// Takes the next step of the program of a client.
    fn run_program(&mut self, index: usize) -> Result<(), Error> {
        let now = self.site.time;
        let Machine { client, locks, program } = &mut self.machines[index];
        match *program {
            Program::Idle => {
                let mode = if self.site.random.chance(1, 3) {
                    LockMode::Shared
                } else {
                    LockMode::Exclusive
                };
                let lock = Lock { owner: 0, handle: 0, process: 0, first: 0, last: 0, mode };
                *program = Program::Waiting(lock);
                locks.request(client, self.file, lock)
            }
            Program::Waiting(lock) => {
                let moment = Moment { now, shown: client.version(), is_offline: false };
                if locks.judge(client, self.file, lock, moment) != Verdict::Free {
                    return Ok(());
                }
                locks.grant(self.file, lock, now);
                locks.withdraw(self.file, lock);
                *program = Program::Holding(lock.mode);
                self.use_counter(index, lock.mode)
            }
            Program::Holding(_) => {
                *program = Program::Idle;
                locks.unlock(self.file, 0, [0, 0], now);
                client.flush(self.file)
            }
        }
    }

    fn use_counter(&mut self, index: usize, mode: LockMode) -> Result<(), Error> {
        let excludes =
            |it: &&Machine| matches!(it.program, Program::Holding(other) if other.excludes(mode));
        if self.machines.iter().filter(excludes).count() > usize::from(mode.excludes(mode)) {
            return Err(Error::Disk("two clients have locks that exclude each other".into()));
        }
        let (client, file) = (&mut self.machines[index].client, self.file);
        if let Err(Error::NotCached(blob)) = client.refresh(file, Some(&0)) {
            self.site.fetch(client, file, blob, Goal::Opening)?;
            client.refresh(file, Some(&0))?;
        }
        let read = client.read(file, 0, usize::MAX)?.try_into().map_or(0, u64::from_le_bytes);
        if read != self.value {
            return Err(Error::Disk(format!("a holder reads {read} after {}", self.value)));
        }
        if mode == LockMode::Exclusive {
            self.value += 1;
            client.write(file, Some(0), &self.value.to_le_bytes(), 0)?;
        }
        Ok(())
    }
}
