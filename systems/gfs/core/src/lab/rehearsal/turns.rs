//! The order in which a node runs the requests of NFS. A request begins exactly when no earlier
//! write that it depends on is left.

use std::collections::BTreeMap;

use gfs_names::FileId;
use gfs_names::inodes::{Operation, Read, RequestId, Turns};
use model::Random;

use crate::lab::actions::pick;
use crate::witness::{Checked, require};

const STEPS: u64 = 300;

/// The number of requests at which the next one ends before another arrives.
const MAX_OPEN: usize = 8;

struct Open {
    file: FileId,
    /// The bytes that it writes, one bit each.
    written: Option<u32>,
    is_running: bool,
}

pub fn rehearse(random: &mut Random, log: &mut Vec<String>) -> Checked {
    let mut turns = Turns::default();
    let mut open = BTreeMap::<u64, Open>::new();
    for number in 0.. {
        let running = Vec::from_iter(open.iter().filter(|it| it.1.is_running).map(|it| *it.0));
        let arrives = number < STEPS && open.len() < MAX_OPEN && random.chance(3, 5);
        let begun = if arrives {
            let (file, offset, count) = (random.below(2), random.below(6), 1 + random.below(3));
            let (operation, written) = match random.below(6) {
                0 => (Operation::Query(Read::Attributes), None),
                1 => (Operation::Read(offset, count as u32), None),
                _ => {
                    let write = Operation::Write(RequestId::default(), offset, count as u32);
                    (write, Some(((1 << count) - 1) << offset))
                }
            };
            log.push(format!("request {number} for f{file} needs {:?}", operation.access()));
            open.insert(number, Open { file, written, is_running: false });
            Vec::from_iter(turns.enter(file, number, operation.access()).then_some(number))
        } else if !running.is_empty() {
            let ended = pick(&running, random);
            log.push(format!("request {ended} ends"));
            turns.leave(open.remove(&ended).expect("It runs.").file, ended)
        } else if number < STEPS {
            continue;
        } else {
            break;
        };
        for number in begun {
            let request = open.get_mut(&number).filter(|it| !it.is_running);
            request.ok_or("a request begins twice")?.is_running = true;
        }
        for (number, request) in &open {
            let must_wait = open.range(..number).any(|(_, earlier)| earlier.precedes(request));
            require!(request.is_running != must_wait, "request {number} is out of its turn");
        }
    }
    require!(turns == Turns::default(), "a turn outlives its request");
    Ok(())
}

impl Open {
    fn precedes(&self, later: &Open) -> bool {
        self.file == later.file
            && self.written.unwrap_or(0) & later.written.unwrap_or(u32::MAX) != 0
    }
}
