//! Locks on one client, and between two.

use coda::claim::LEASE;
use coda::claim::LockMode::{self, Exclusive, Shared};
use coda::venus::{Lock, Locks, Moment, OpenMode, Verdict};
use coda::version::Id;
use replica::Machine;

use crate::support::{Client, READER, Servers, id, read, run, two_clients};

struct Locker(Client, Locks);

fn lock(owner: u64, mode: LockMode, [first, last]: [u64; 2]) -> Lock {
    Lock { owner, handle: owner, process: 0, first, last, mode }
}

impl Locker {
    /// Asks for a lock. The request stays unless it is granted.
    fn take(&mut self, servers: &mut Servers, file: Id, lock: Lock) -> Verdict {
        self.1.withdraw(file, lock);
        self.1.request(&self.0, file, lock).unwrap();
        self.settle(servers);
        let moment = Moment { now: servers.time, shown: self.0.version(), is_offline: false };
        let verdict = self.1.judge(&self.0, file, lock, moment);
        if verdict == Verdict::Free {
            self.1.grant(file, lock, servers.time);
            self.1.withdraw(file, lock);
        }
        verdict
    }

    fn settle(&mut self, servers: &mut Servers) {
        for _ in 0..3 {
            servers.time += 100;
            if let Some(command) = self.1.step(&mut self.0, servers.time) {
                let reply = servers.volume.apply(command, servers.time);
                self.1.receive(&mut self.0, reply, servers.time).unwrap();
            }
            servers.sync(&mut self.0).unwrap();
        }
    }
}

fn lockers() -> (Servers, [Locker; 2], Id) {
    let (servers, one, other) = two_clients();
    let file = id(&one, "f");
    (servers, [one, other].map(|it| Locker(it, Locks::default())), file)
}

#[test]
fn the_programs_of_one_client_lock_ranges() {
    let (mut servers, [mut it, _], file) = lockers();
    let servers = &mut servers;
    assert_eq!(it.take(servers, file, lock(1, Exclusive, [0, 9])), Verdict::Free);
    it.1.unlock(file, 1, [3, 4], 0);
    assert_eq!(it.take(servers, file, lock(2, Exclusive, [3, 4])), Verdict::Free);
    assert_eq!(it.take(servers, file, lock(2, Shared, [5, 5])), Verdict::Busy);
    assert_eq!(it.take(servers, file, lock(1, Shared, [4, 4])), Verdict::Deadlock);
    it.1.close(file, 1, 0);
    assert_eq!(it.take(servers, file, lock(2, Shared, [5, 5])), Verdict::Free);
}

#[test]
fn two_clients_share_a_file_and_one_of_two_upgrades_fails() {
    let (mut servers, [mut one, mut other], file) = lockers();
    let [shared, exclusive] = [Shared, Exclusive].map(|mode| lock(1, mode, [0, 0]));
    assert_eq!(one.take(&mut servers, file, shared), Verdict::Free);
    assert_eq!(other.take(&mut servers, file, shared), Verdict::Free);
    assert_eq!(one.take(&mut servers, file, exclusive), Verdict::Refused);
    assert_eq!(other.take(&mut servers, file, exclusive), Verdict::Deadlock);
    other.1.withdraw(file, exclusive);
    other.1.close(file, 1, servers.time);
    other.settle(&mut servers);
    assert_eq!(one.take(&mut servers, file, exclusive), Verdict::Free);
}

#[test]
fn the_lock_of_a_client_that_has_vanished_ends_with_its_lease() {
    let (mut servers, [mut one, mut other], file) = lockers();
    let exclusive = lock(1, Exclusive, [0, 0]);
    assert_eq!(one.take(&mut servers, file, exclusive), Verdict::Free);
    servers.time += LEASE - 1000;
    assert_eq!(other.take(&mut servers, file, exclusive), Verdict::Refused);
    servers.time += 1000;
    assert_eq!(other.take(&mut servers, file, exclusive), Verdict::Free);
}

#[test]
fn clients_that_both_create_a_lock_file_exclude_each_other() {
    let (mut servers, [mut one, mut other], _) = lockers();
    let [first, second] = [&mut one, &mut other].map(|it| {
        run(&mut it.0, "create lock").unwrap();
        let file = id(&it.0, "lock");
        it.0.open(file, OpenMode::Read, 0).map(|_| file).unwrap()
    });
    assert_eq!(one.take(&mut servers, first, lock(1, Exclusive, [0, 0])), Verdict::Free);
    assert_eq!(other.take(&mut servers, second, lock(1, Exclusive, [0, 0])), Verdict::Refused);
    one.settle(&mut servers);
    assert_eq!(id(&one.0, "lock"), second);
    assert_eq!(one.take(&mut servers, second, lock(2, Exclusive, [0, 0])), Verdict::Busy);
    one.1.close(first, 1, servers.time);
    one.1.grant(second, lock(2, Exclusive, [0, 0]), servers.time);
    assert_eq!(one.take(&mut servers, first, lock(1, Exclusive, [0, 0])), Verdict::Busy);
}

#[test]
fn a_program_that_locks_and_writes_without_reading_again_conflicts() {
    for (reads, expected) in [(false, "f.conflict-1=1! f=2"), (true, "f=2")] {
        let (mut servers, mut client, mut other) = two_clients();
        let file = id(&client, "f");
        read(&mut client, "f").and(client.open(file, OpenMode::Write, 0)).unwrap();
        run(&mut other, "write f 1").and(servers.sync(&mut other)).unwrap();
        servers.sync(&mut client).and(servers.download(&mut client, "f")).unwrap();
        assert_eq!(client.refresh(file, Some(&READER)), Ok(true));
        if reads {
            client.note_read_by_writer(file);
        }
        client.write(file, Some(0), b"2", 0).and(client.close(file, OpenMode::Write)).unwrap();
        servers.sync(&mut client).unwrap();
        assert_eq!(servers.describe(), format!("d/ d/g=g e/ {expected}"));
    }
}
