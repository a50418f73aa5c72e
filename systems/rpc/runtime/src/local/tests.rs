//! The other side of a channel misbehaves.

use std::fs::File;
use std::os::fd::AsRawFd;

use memmap2::MmapOptions;
use model::Random;
use rpc::record::MAX_RECORD;

use super::*;

const PATIENCE: Duration = Duration::from_secs(60);

fn pair() -> (Channel, Channel) {
    let (near, far) = UnixStream::pair().unwrap();
    let far = std::thread::spawn(|| Channel::bind(far, PATIENCE, PATIENCE).unwrap());
    (Channel::bind(near, PATIENCE, PATIENCE).unwrap(), far.join().unwrap())
}

/// Returns the file that a channel passes to its other side.
fn passed_file() -> File {
    let (near, far) = UnixStream::pair().unwrap();
    Outbox::share(&near).unwrap();
    memory::receive_file(&far).unwrap().into()
}

#[test]
fn the_other_side_can_neither_truncate_nor_write_our_memory() {
    let file = passed_file();
    assert!(file.set_len(0).is_err());
    assert!(MmapOptions::new().map_raw(&file).is_err());
}

#[test]
fn memory_that_could_be_truncated_is_refused() {
    let (file, (near, far)) = (tempfile::tempfile().unwrap(), UnixStream::pair().unwrap());
    file.set_len(passed_file().metadata().unwrap().len()).unwrap();
    memory::send_file(&far, file.as_raw_fd()).unwrap();
    assert!(Channel::bind(near, PATIENCE, PATIENCE).is_err());
}

#[test]
fn nonsense_is_an_error_or_a_message_within_the_limit() {
    let ((mut ours, theirs), mut random) = (pair(), Random::new(1));
    let edges = [0, 1, 100, MAX_RECORD as u32 - 1, MAX_RECORD as u32 + 1, u32::MAX];
    let mut errors = 0;
    for sequence in 1..=300 {
        LAYOUT.iter().for_each(|&word| theirs.outbox.store(word, edges[random.below(6) as usize]));
        theirs.outbox.store(SEQUENCE, sequence);
        match ours.receive() {
            Ok(message) => assert!(message.unwrap().len() <= MAX_RECORD),
            Err(_) => errors += 1,
        }
    }
    assert!((1..300).contains(&errors));
}

#[test]
fn a_lent_buffer_is_not_copied_by_its_sender() {
    let (mut sender, mut receiver) = pair();
    let payload = sender.lender().lend(5001, |bytes| bytes.fill(7)).ok().unwrap();
    assert!(sender.lender().lend(1, |_| ()).is_err());
    let mut output = xdr::Encoder::default();
    output.opaque(&payload, u32::MAX);
    output.fixed(b"tail");
    let message = output.finish().unwrap();
    sender.send(&message);
    assert_eq!(receiver.receive().unwrap().unwrap(), message.to_vec());
    // Only the length, the padding and the tail were copied.
    assert_eq!(receiver.inbox.load(LAYOUT[0]), 4 + 3 + 4);
    drop((payload, message));
    assert!(sender.lender().lend(1, |_| ()).is_ok());
}
