//! Examples of the model's guarantees.

use gfs_model::{Error, FileSystem, Reach, Replicas};
use gfs_names::RenameOptions;

#[test]
fn a_failed_write_is_inconsistent_until_a_later_write() {
    let mut files = FileSystem::default();
    let file = files.create("/a").unwrap();
    files.write(file, 0, "aaaa".into(), Reach::All).unwrap();
    files.write(file, 1, "bbb".into(), Reach::Some).unwrap();
    files.write(file, 2, "c".into(), Reach::All).unwrap();
    let read = |replicas| files.open("/a").unwrap().read(0..9, Replicas(replicas));
    assert_eq!([0, 1, 2, 3].map(read), ["aaca", "abca", "aacb", "abcb"]);
}

#[test]
fn a_reader_finds_every_acknowledged_record_and_may_find_failed_attempts() {
    let mut files = FileSystem::default();
    let file = files.create("/log").unwrap();
    files.append(file, "one".into(), Reach::Some).unwrap();
    files.pad(file, 8).unwrap();
    assert_eq!(files.append(file, "one".into(), Reach::All), Ok(8));
    files.append(file, "two".into(), Reach::Some).unwrap();
    let log = files.open("/log").unwrap();
    assert_eq!(log.records(Replicas::FEWEST), ["one"]);
    assert_eq!(log.records(Replicas::MOST), ["one", "one", "two"]);
}

#[test]
fn a_stream_is_the_only_writer_of_its_file() {
    let mut files = FileSystem::default();
    let file = files.create("/a").unwrap();
    files.set_writer(file, true);
    files.stream(file, "ab".into()).unwrap();
    assert_eq!(files.append(file, "c".into(), Reach::All), Err(Error::Busy));
    files.set_writer(file, false);
    assert_eq!(files.append(file, "c".into(), Reach::All), Ok(2));
}

#[test]
fn a_file_keeps_its_number_until_it_is_purged() {
    let mut files = FileSystem::default();
    let file = files.create("/staged/a").unwrap();
    files.make_directories("/taken").unwrap();
    assert!(files.rename("/staged", "/taken", RenameOptions::default()).is_err());
    files.rename("/staged", "/output", RenameOptions::default()).unwrap();
    assert_eq!(files.list("/staged"), None);
    assert_eq!(files.list("/output").unwrap()[0].file, file);
    assert!(files.purge("/output") && !files.purge("/output"));
    assert_eq!(files.write(file, 0, "a".into(), Reach::All), Err(Error::NoSuchFile));
}
