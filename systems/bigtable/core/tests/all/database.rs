//! The search for a database, in the races and states that simulated runs seldom reach.

use std::collections::BTreeMap;

use bigtable::Job;
use bigtable::database::{
    Comparison, Database, Effect, Error, ErrorKind, FileRequest, LockRequest, Operation, Remedy,
    Request, Response, Setup, Standing, StoredKey, Transacted, Transaction,
};
use bytes::Bytes;
use model::Moment;

const EPOCH: u64 = 1_000_000_000_000_000;

/// Services that answer at once. A directory is an empty file.
#[derive(Default)]
struct World {
    files: BTreeMap<String, Bytes>,
    keys: BTreeMap<String, StoredKey>,
    revision: u64,
}

impl World {
    /// Returns a world whose database has a root, and the number of that database.
    fn founded() -> (World, u64) {
        let mut world = World::default();
        let mut database = start(None);
        world.run(&mut database);
        world.create_log(&database, 0);
        world.swap_root(&mut database, 0);
        (world, database.identity().unwrap().database)
    }

    fn swap_root(&mut self, database: &mut Database, revision: u64) -> Vec<Effect> {
        let (conditions, value) = (vec![("root".into(), revision)], root_of(0));
        database.run(1, Job::Swap { conditions, key: "root".into(), value, lease: None });
        self.run(database)
    }

    fn root(&self, database: &Database) -> StoredKey {
        self.keys[&format!("{}/root", database.identity().unwrap().folder("/b"))].clone()
    }

    /// Lets the master of a session take the lock, and replace the root.
    fn take_over(&mut self, database: &mut Database, session: u8) {
        let (key, value) = ("locks/master".to_owned(), Bytes::new());
        database.run(1, Job::Swap { conditions: vec![], key: key.clone(), value, lease: None });
        self.run(database);
        self.create_log(database, session);
        let conditions = vec![(key, self.revision), ("root".into(), self.root(database).revision)];
        let value = root_of(session);
        database.run(1, Job::Swap { conditions, key: "root".into(), value, lease: None });
        self.run(database);
    }

    fn create_log(&mut self, database: &Database, session: u8) {
        let folder = database.identity().unwrap().folder("/b");
        self.files.insert(format!("{folder}/metadata-logs/{session}-0"), Bytes::new());
    }

    /// Recovers a database, and returns the effects.
    fn recover(&mut self, lost: u64) -> (Database, Vec<Effect>) {
        let mut database = start(Some(lost));
        let effects = self.run(&mut database);
        (database, effects)
    }

    fn wipe(&mut self) {
        self.keys.clear();
        self.revision = 0;
    }

    fn run(&mut self, database: &mut Database) -> Vec<Effect> {
        self.run_with(database, |_, _| {})
    }

    /// Answers all requests, each after `interfere` has seen it. Returns the other effects.
    fn run_with(
        &mut self,
        database: &mut Database,
        interfere: impl Fn(&mut World, &Request),
    ) -> Vec<Effect> {
        let (mut pending, mut others) = (database.take_effects(), Vec::new());
        while let Some(effect) = pending.pop() {
            let Effect::Ask { ticket, request, .. } = effect else {
                others.push(effect);
                continue;
            };
            interfere(self, &request);
            database.answer(ticket, self.execute(request));
            pending.extend(database.take_effects());
        }
        others
    }

    fn execute(&mut self, request: Request) -> Result<Response, Error> {
        let (path, request) = match request {
            Request::File(path, request) => (path, request),
            Request::Locks(LockRequest::Transact(it)) => {
                return Ok(Response::Transacted(self.transact(it)));
            }
            _ => return Ok(Response::Nothing),
        };
        let exists = self.files.keys().any(|it| it.starts_with(&path));
        match request {
            FileRequest::Write(_, bytes) => _ = self.files.insert(path, bytes),
            FileRequest::MakeDirectories => _ = self.files.insert(path, Bytes::new()),
            _ if !exists => return Err(Error::new(ErrorKind::NotFound, "not found")),
            FileRequest::Read { .. } => return Ok(Response::Bytes(self.files[&path].clone())),
            FileRequest::List => {
                let below = self.files.keys().filter_map(|it| it.strip_prefix(&format!("{path}/")));
                let mut names =
                    Vec::from_iter(below.map(|it| it.split('/').next().unwrap().into()));
                names.dedup();
                return Ok(Response::Names(names));
            }
            FileRequest::Rename(to) => {
                let all = std::mem::take(&mut self.files).into_iter();
                self.files = all.map(|(name, bytes)| (name.replace(&path, &to), bytes)).collect();
            }
            FileRequest::Delete => _ = self.files.remove(&path),
            _ => {}
        }
        Ok(Response::Nothing)
    }

    fn transact(&mut self, transaction: Transaction) -> Transacted {
        let has_succeeded = transaction.comparisons.iter().all(|comparison| match comparison {
            Comparison::Revision(key, it) => self.keys.get(key).map_or(0, |k| k.revision) == *it,
            Comparison::Value(key, it) => self.keys.get(key).is_some_and(|k| k.value == it),
        });
        let mut keys = Vec::new();
        for operation in if has_succeeded { transaction.operations } else { Vec::new() } {
            match operation {
                Operation::Get(name) | Operation::GetPrefix(name) => {
                    keys.extend(self.keys.get(&name).cloned());
                }
                Operation::Put(name, value, lease) => {
                    self.revision += 1;
                    let (revision, version) = (self.revision, 1);
                    self.keys
                        .insert(name.clone(), StoredKey { name, value, revision, version, lease });
                }
                Operation::Nested(inner) => _ = self.transact(inner),
            }
        }
        Transacted { has_succeeded, revision: self.revision, keys }
    }
}

/// Returns a root without files, whose log is that of a session.
fn root_of(session: u8) -> Bytes {
    let mut value = Vec::new();
    bigtable::format::seal(0, &[0, session, 100, 0], &mut value);
    value.into()
}

fn start(lost: Option<u64>) -> Database {
    let mut setup = Setup::new("/b", 1, Standing::Founder);
    setup.lost = lost;
    let mut database = Database::new(setup, 7);
    database.tick(Moment::ZERO);
    database
}

fn remedy(effects: &[Effect]) -> Option<Remedy> {
    let [Effect::Stop(refusal)] = effects else { panic!("The node does not stop: {effects:?}") };
    refusal.remedy
}

#[test]
fn keys_from_before_a_recovery_are_refused_and_recovered() {
    let (mut world, first) = World::founded();
    let backup = world.keys.clone();
    let (mut database, _) = world.recover(first);
    world.swap_root(&mut database, 0);
    world.keys = backup;

    assert_eq!(remedy(&world.run(&mut start(None))), Some(Remedy::Recover(first + 1)));
    assert_eq!(world.recover(first + 1).0.identity().unwrap().database, first + 2);
}

#[test]
fn an_old_flag_is_refused_with_the_current_number() {
    let (mut world, first) = World::founded();
    world.recover(first);
    world.recover(first + 1);
    world.wipe();
    assert_eq!(remedy(&world.recover(first).1), Some(Remedy::Recover(first + 2)));
}

#[test]
fn an_epoch_with_logs_but_no_copy_of_the_root_is_not_repeated() {
    let (mut world, first) = World::founded();
    let folder = world.recover(first).0.identity().unwrap().folder("/b");
    world.files.insert(format!("{folder}/logs/{}-0", EPOCH + 50), Bytes::new());
    world.wipe();
    assert_eq!(world.recover(first + 1).0.identity().unwrap().epoch, 2);
}

#[test]
fn a_recovery_goes_on_if_another_attempt_has_just_renamed_the_folder() {
    let (mut world, first) = World::founded();
    world.wipe();
    let mut database = start(Some(first));
    let effects = world.run_with(&mut database, |world, request| {
        if let Request::File(_, FileRequest::Rename(_)) = request {
            world.execute(request.clone()).unwrap();
        }
    });
    assert_eq!(database.identity().map(|it| it.database), Some(first + 1), "{effects:?}");
}

#[test]
fn a_master_stops_if_the_root_vanishes_before_its_first_swap() {
    let (mut world, first) = World::founded();
    let mut database = start(None);
    world.run(&mut database);
    let (_, root) = world.keys.extract_if(.., |key, _| key.ends_with("root")).next().unwrap();
    let effects = world.swap_root(&mut database, root.revision);
    assert_eq!(remedy(&effects), Some(Remedy::Recover(first)));
}

#[test]
fn a_node_stops_if_the_revision_goes_back_while_it_runs() {
    let (mut world, first) = World::founded();
    let mut database = start(None);
    world.run(&mut database);
    world.revision -= 1;
    database.run(1, Job::Range("locks/".into()));
    assert_eq!(remedy(&world.run(&mut database)), Some(Remedy::Recover(first)));
}

#[test]
fn a_node_that_has_missed_a_restore_takes_no_session_that_another_has_had() {
    let (mut world, first) = World::founded();
    let mut database = start(None);
    world.run(&mut database);
    let log = format!("/b/{first:016x}/logs/{}-0", world.revision + 1);
    world.files.insert(log, Bytes::new());
    let (key, value) = ("locks/servers/00001".to_owned(), Bytes::new());
    database.run(1, Job::Swap { conditions: vec![(key.clone(), 0)], key, value, lease: Some(1) });
    assert_eq!(remedy(&world.run(&mut database)), Some(Remedy::Recover(first)));
}

#[test]
fn the_late_swap_of_a_former_master_at_a_restored_lock_service_loses_nothing() {
    let (mut world, first) = World::founded();
    let [mut former, mut successor] = [start(None), start(None)];
    world.run(&mut former);
    world.run(&mut successor);
    let backup = world.keys.clone();
    world.take_over(&mut successor, 1);
    world.keys = backup;
    world.swap_root(&mut former, world.root(&successor).revision);

    assert_eq!(remedy(&world.run(&mut start(None))), Some(Remedy::Recover(first)));
    let (recovered, _) = world.recover(first);
    assert_eq!(world.root(&recovered).value, root_of(1));
}

#[test]
fn a_late_copy_of_a_root_from_before_a_restore_is_not_recovered() {
    let (mut world, first) = World::founded();
    let mut database = start(None);
    world.run(&mut database);
    world.take_over(&mut database, 1);
    let late = format!("/b/{first:016x}/roots/{}-{first:016x}-{:016x}", world.revision + 9, 1);
    world.files.insert(late, root_of(0));
    let (recovered, _) = world.recover(first);
    assert_eq!(world.root(&recovered).value, root_of(1));
}

#[test]
fn a_folder_that_late_requests_create_after_its_rename_stops_no_recovery() {
    let (mut world, first) = World::founded();
    let copies = world.files.clone().into_iter().filter(|(path, _)| path.contains("/roots/"));
    world.recover(first);
    world.files.extend(copies);
    world.wipe();
    assert_eq!(remedy(&world.run(&mut start(None))), Some(Remedy::Recover(first + 1)));
    let is_rename = |it: &Request| matches!(it, Request::File(_, FileRequest::Rename(_)));
    let mut database = start(Some(first));
    world.run_with(&mut database, |_, request| assert!(!is_rename(request)));
    assert_eq!(database.identity().unwrap().database, first + 1);
}
