//! The threads that work on the files of a chunkserver.

use std::sync::mpsc;
use std::thread;

use gfs::disk::{Format, Job, JobId};
use gfs::node::Call;
use node::{Config, DiskFiles, Handle};
use spans::{Context, Kind, Span};

use super::{Process, report, uncached};

/// The number of threads. Most of them wait for a sync, and the kernel joins those of one moment.
const THREADS: u64 = 16;

/// How replicas are written: with a checksum for each 64 KiB, as in the paper.
const FORMAT: Format = Format { block: 64 << 10, checksum: crc32c::crc32c_append, mutant: None };

/// The queues of the threads. All jobs of one chunk go to one thread, so they keep their order.
pub struct Disk(Vec<mpsc::Sender<(JobId, Job, Option<Context>)>>);

impl Disk {
    pub fn start(node: &Handle<Process>, config: &Config) -> Disk {
        // A node that joins again keeps its replicas, and one in another cluster ignores them.
        let root = config.data.join(format!("chunks-{:016x}", config.cluster));
        let files = DiskFiles::new(&root, config.gate.clone())
            .with_subdirectories((0..=u8::MAX).map(|last_byte| format!("{last_byte:02x}")))
            .with_transfers(uncached::read_at, uncached::write_at);
        let start = |_| {
            let (sender, jobs) = mpsc::channel::<(JobId, Job, _)>();
            let node = node.clone();
            let mut folder = files.clone();
            thread::spawn(move || {
                for (id, job, context) in jobs {
                    let span = Span::below(context, "disk", Kind::Internal);
                    let finished = Call::Finished(id, job.run(&mut folder, FORMAT));
                    drop(span);
                    spans::inside(context, || report(&node, &finished));
                }
            });
            sender
        };
        Disk((0..=THREADS).map(start).collect())
    }

    pub fn run(&self, id: JobId, job: Job) {
        let thread = job.chunk().map_or(THREADS, |chunk| chunk % THREADS);
        // A thread ends only with a panic, which has said why.
        _ = self.0[thread as usize].send((id, job, spans::current()));
    }
}
