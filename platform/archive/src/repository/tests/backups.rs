//! Increments, damage, and programs that stop halfway.

use super::*;
use crate::repository::Location;
use crate::repository::store::MARKER;
use crate::{Format, Writer};

fn archive(rows: &[Vec<u8>]) -> Vec<u8> {
    let mut writer = Writer::new(Vec::new(), &Format::new("queue", 1, 1 << 30)).unwrap();
    rows.iter().for_each(|row| writer.append(row).unwrap());
    writer.finish(&[]).unwrap()
}

#[test]
fn an_increment_with_a_hundredth_of_the_rows_changed_has_at_most_three_hundredths() {
    for row_bytes in [100, 1000] {
        let random = &mut Random::new(row_bytes as u64);
        let (repository, _) = repository(key(), 1 << 16);
        let mut rows = Vec::from_iter((0..1_200_000 / row_bytes).map(|_| noise(random, row_bytes)));
        let whole = store(&repository, &archive(&rows), hour(0)).unwrap();
        for round in 1..=3 {
            for _ in 0..rows.len() / 100 {
                // As in a log of revisions, a changed row may also move.
                let from = random.below(rows.len() as u64) as usize;
                rows.remove(from);
                let to = if round == 1 { from } else { random.below(rows.len() as u64) as usize };
                rows.insert(to, noise(random, row_bytes));
            }
            let increment = store(&repository, &archive(&rows), hour(round)).unwrap();
            assert!(increment.stored_bytes * 100 <= whole.stored_bytes * 3, "{increment:?}");
            assert!(fetch(&repository, None).unwrap() == archive(&rows));
        }
    }
}

#[test]
fn every_version_of_a_file_that_is_edited_at_random_comes_back() {
    for seed in 0..12 {
        let random = &mut Random::new(seed);
        let (repository, _) = repository(Key::NONE, 1 << 12);
        let mut versions = vec![noise(random, seed as usize * seed as usize * 50)];
        for _ in 0..6 {
            let mut bytes = versions.last().unwrap().clone();
            let mut place = |length: usize| random.below(length as u64 + 1) as usize;
            let from = place(bytes.len());
            let to = from + place((bytes.len() - from) / 4);
            let length = place(300);
            let new = match place(3) {
                0 => vec![0; length],
                1 => bytes[..length.min(bytes.len())].to_vec(),
                _ => noise(random, length),
            };
            bytes.splice(from..to, new);
            versions.push(bytes);
        }
        for (time, bytes) in (0..).zip(&versions) {
            store(&repository, bytes, hour(time)).unwrap();
        }
        for (time, bytes) in (0..).zip(&versions) {
            assert!(fetch(&repository, Some(hour(time))).unwrap() == *bytes, "{seed} at {time}");
        }
    }
}

#[test]
fn a_changed_missing_or_moved_object_is_noticed_and_the_next_backup_is_whole() {
    for key in [key(), Key::NONE] {
        let (repository, memory) = repository(key, 1000);
        let bytes = noise(&mut Random::new(1), 2500);
        store(&repository, &bytes, hour(0)).unwrap();
        assert!(store(&repository, &bytes, hour(1)).unwrap().parent.is_some());
        let intact = memory.objects().clone();
        let names = Vec::from_iter(intact.named.keys().filter(|name| *name != MARKER));
        for (index, name) in names.iter().enumerate() {
            let mut flipped = intact.named[*name].clone();
            *flipped.last_mut().unwrap() ^= 1;
            let moved = intact.named[names[(index + 1) % names.len()]].clone();
            for damage in [Some(flipped), Some(moved), Some(Vec::new()), None] {
                *memory.objects() = intact.clone();
                memory.objects().named.remove(*name);
                memory.objects().named.extend(damage.map(|bytes| (name.to_string(), bytes)));
                assert!(fetch(&repository, Some(hour(1))).is_err(), "{name}");
                let description = Description::new(hour(2), String::new());
                repository.store(&file_with(&bytes), description, ANY_AGE, drop).unwrap();
                assert!(fetch(&repository, Some(hour(2))).unwrap() == bytes, "{name}");
            }
        }
    }
}

#[test]
fn an_older_backup_never_stands_in_silently_for_a_damaged_one() {
    let (repository, memory) = repository(key(), 1000);
    store(&repository, b"old", hour(0)).unwrap();
    let last = store(&repository, b"new", hour(1)).unwrap();
    memory.objects().named.insert(format!("backups/{}/manifest", last.name), Vec::new());
    let why = fetch(&repository, None).unwrap_err().to_string();
    assert!(why.contains("is damaged") && why.ends_with(&format!("--at {}", hour(0))), "{why}");
}

#[test]
fn an_upload_or_a_clean_up_that_stops_anywhere_harms_no_other_backup() {
    let (repository, memory) = repository(key(), 1000);
    let version = |time: u64| [noise(&mut Random::new(0), 2500), vec![time as u8; 9]].concat();
    let back_up = |time: u64| {
        let description = Description::new(hour(time), String::new());
        let increments = Increments::Within(3 * HOUR);
        repository.store(&file_with(&version(time)), description, increments, drop)?;
        repository.prune(2 * HOUR, hour(time))
    };
    for time in 0..8 {
        let before = memory.objects().clone();
        for steps in 0.. {
            *memory.objects() = Objects { steps_left: Some(steps), ..before.clone() };
            let has_ended = back_up(time).is_ok();
            memory.objects().steps_left = None;
            let catalog = repository.catalog().unwrap();
            assert!(catalog.broken.is_empty(), "{catalog:?}");
            let listed = Vec::from_iter(catalog.usable.iter().map(|it| it.description.time));
            for kept in 0..=time {
                let is_due = kept + 3 >= time && (kept < time || has_ended);
                if is_due || listed.contains(&hour(kept)) {
                    assert!(fetch(&repository, Some(hour(kept))).unwrap() == version(kept));
                }
            }
            if has_ended {
                break;
            }
        }
    }
    let times = repository.catalog().unwrap().usable.into_iter().map(|it| it.description.time);
    assert_eq!(Vec::from_iter(times), [3, 4, 5, 6, 7].map(hour));
}

#[test]
fn a_clean_up_keeps_the_last_complete_backup_and_removes_uploads_that_were_given_up() {
    let (repository, memory) = repository(key(), 1000);
    store(&repository, b"complete", hour(0)).unwrap();
    let description = Description {
        warnings: vec!["it lacks a file".into()],
        time: hour(100),
        ..Description::default()
    };
    repository.store(&file_with(b"partial"), description, ANY_AGE, drop).unwrap();
    let [old, running] =
        ["20000101T000000Z", "20010909T000000Z"].map(|it| format!("backups/{it}-1/data"));
    memory.objects().named.extend([(old.clone(), Vec::new()), (running.clone(), Vec::new())]);
    assert_eq!(repository.prune(HOUR, hour(1_000_000)).unwrap(), 0);
    assert_eq!(fetch(&repository, Some(hour(0))).unwrap(), b"complete");
    assert!(memory.get(&old).is_err() && memory.get(&running).is_ok());
}

#[test]
fn room_is_made_of_expired_backups_but_never_of_the_last_intact_one() {
    let (repository, memory) = repository(key(), 1000);
    let random = &mut Random::new(1);
    let backups = [0, 1, 2, 3].map(|it| store(&repository, &noise(random, 50), hour(it)).unwrap());
    let full = memory.objects().clone();
    let left = |keep| {
        repository.make_room(keep, hour(100)).unwrap();
        let usable = repository.catalog().unwrap().usable;
        Vec::from_iter(usable.iter().map(|backup| backup.description.time))
    };
    assert_eq!(left(100 * HOUR), [0, 1, 2, 3].map(hour));
    assert_eq!(left(98 * HOUR), [1, 2, 3].map(hour));
    assert_eq!(left(HOUR), [hour(3)]);
    // An upload after the last backup was killed, and has filled the disk since.
    let killed = "backups/20010910T000000Z-1/data.0";
    memory.objects().named.insert(killed.into(), Vec::new());
    repository.make_room(HOUR, hour(1000)).unwrap();
    assert!(memory.get(killed).is_err());

    *memory.objects() = full;
    memory.objects().named.insert(format!("backups/{}/data", backups[3].name), Vec::new());
    assert_eq!(left(HOUR), [2, 3].map(hour));
    fetch(&repository, Some(hour(2))).unwrap();
}

#[test]
fn the_directories_that_a_nas_adds_stay_and_stop_nothing() {
    let top = tempfile::tempdir().unwrap();
    let add = |directory: &str| {
        let file = top.path().join(directory).join("index");
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(&file, "").unwrap();
        file
    };
    add("@eaDir");
    let location = Location::Directory(top.path().into());
    let repository = Repository::init(&location, "queue", key()).unwrap();
    let random = &mut Random::new(1);
    let backups = [0, 5, 9].map(|it| store(&repository, &noise(random, 50), hour(it)).unwrap());
    let added = [&format!("backups/{}/@eaDir", backups[0].name), "changes/#recycle"].map(add);
    assert_eq!(repository.prune(HOUR, hour(9)).unwrap(), 1);
    assert_eq!(repository.catalog().unwrap().usable, backups[1..]);
    assert!(added.iter().all(|file| file.exists()));
}

#[test]
fn a_backup_from_the_future_or_of_another_scope_never_becomes_the_last() {
    let (repository, memory) = repository(key(), 1000);
    store(&repository, b"future", hour(1_000_000)).unwrap();
    store(&repository, b"present", hour(0)).unwrap();
    assert!(fetch(&repository, None).unwrap_err().to_string().contains("in the future"));
    let part = Description { scope: "--path=/logs".into(), ..Description::default() };
    let refusal = repository.store(&file_with(b"logs"), part, ANY_AGE, drop).unwrap_err();
    assert!(refusal.to_string().contains("--path=/logs"), "{refusal}");

    memory.objects().named.remove(MARKER);
    assert!(store(&repository, b"expired", hour(1)).is_err());
}

#[test]
fn a_backup_is_not_good_from_a_failed_verification_until_one_succeeds() {
    let (repository, _) = repository(key(), 1000);
    store(&repository, b"doubtful", hour(0)).unwrap();
    let backup = || repository.catalog().unwrap().usable.remove(0);
    for has_passed in [false, false, true, true] {
        repository.note_verdict(&backup(), has_passed).unwrap();
        assert_eq!(backup().is_good(), has_passed);
    }
}

#[test]
fn a_directory_opens_only_with_its_system_and_its_key() {
    let top = tempfile::tempdir().unwrap();
    let path = top.path().join("new/repository");
    let location = Location::Directory(path.clone());
    let refusal = |system, key| Repository::open(&location, system, key).err().unwrap().to_string();
    assert!(refusal("queue", key()).contains("repository init"));
    let repository = Repository::init(&location, "queue", key()).unwrap();
    assert!(Repository::init(&location, "queue", Key::NONE).is_err());
    let backup = store(&repository, b"a secret", hour(0)).unwrap();
    let data = std::fs::read(path.join("backups").join(backup.name).join("data")).unwrap();
    assert!(!String::from_utf8_lossy(&data).contains("secret"));
    assert!(refusal("other", key()).contains("another system"));
    assert!(refusal("queue", Key::NONE).contains("--encryption-key-file"));
    assert!(refusal("queue", Key::new(&[b'x'; 32]).unwrap()).contains("another key"));
    assert!(Key::new(format!("{:40}", "password").as_bytes()).is_err());
    let saved_on_windows = Key::new(format!("\u{feff}{}\r\n", "k".repeat(32)).as_bytes()).unwrap();
    let reopened = Repository::open(&location, "queue", saved_on_windows).unwrap();
    assert_eq!(fetch(&reopened, None).unwrap(), b"a secret");

    let occupied = Location::Directory(top.path().into());
    assert!(Repository::init(&occupied, "queue", key()).is_err());
    std::fs::remove_dir_all(&path).unwrap();
    assert!(store(&repository, b"unmounted", hour(1)).is_err());
    assert!(!path.exists());
}

#[test]
fn locations_and_times_are_read_as_people_write_them() {
    let shown = |text: &str| text.parse::<Location>().map(|it| it.to_string()).ok();
    assert_eq!(shown("S3://b//x y/z").unwrap(), "s3://b/x y/z/");
    assert_eq!(shown("s3://b").unwrap(), "s3://b/");
    for text in ["", "s3:/b", "s3://", "gs://b", "s3://b/../c", "s3://key:secret@b"] {
        assert_eq!(shown(text), None, "{text}");
    }
    let time = "2027-03-01 15:30:05.25+01".parse::<Moment>().unwrap();
    assert_eq!(time.to_string(), "2027-03-01T14:30:05.25Z");
    assert_eq!("2027-03-01 14:30:05.25 UTC".parse(), Ok(time));
    assert!("2027-03-01 15:30:05".parse::<Moment>().is_err());
}
