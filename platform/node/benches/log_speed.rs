//! Compares the speed of the log with that of plain files that are written and synced the same way.
//!
//! `cargo bench -p node --bench log_speed [folder]` measures the disk of the folder.
//! The contenders alternate, with one write and sync each, so that other load affects them equally.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use node::Engine;
use node::log::{Identity, Log};

/// The size of a payload in bytes.
const FRAME_SIZE: usize = 300;

/// The time spent on each batch size.
const DURATION: Duration = Duration::from_secs(8);

const IDENTITY: Identity =
    Identity { cluster: 1, node: 1, engine: Engine::new(0, node::Protocol::Raft) };

/// The size of a plain file in bytes. Writing continues at its start when it is full.
const PLAIN_FILE_SIZE: u64 = 256 << 20;

/// A way to make a batch durable, and the duration of each step in microseconds.
struct Contender<'a> {
    name: &'static str,
    step: Box<dyn FnMut() + 'a>,
    times: Vec<f64>,
}

fn main() {
    let base = std::env::args()
        .skip(1)
        .find(|argument| argument != "--bench")
        .map_or_else(std::env::temp_dir, PathBuf::from);
    let dir = base.join(format!("log-speed-{}", std::process::id()));
    fs::create_dir_all(&dir).expect("The folder can be created.");
    println!(
        "{FRAME_SIZE}-byte frames, {} s per batch size, {}",
        DURATION.as_secs(),
        dir.display()
    );
    let columns = ["frames/s", "p50 us", "p90", "p99", "p99.9", "max"];
    println!("{:<24}{}", "", columns.map(|column| format!("{column:>10}")).concat());
    for batch in [1, 16, 256] {
        compare(&dir, batch);
    }
    measure_append(&dir);
    fs::remove_dir_all(&dir).expect("The folder can be removed.");
}

/// Compares the contenders with batches of `batch` frames.
fn compare(dir: &Path, batch: usize) {
    let folder = dir.join(format!("log-{batch}"));
    let (mut log, _) = Log::open(&folder, IDENTITY, |_| Ok(())).expect("The log opens.");
    let payload = [7; FRAME_SIZE];
    let write_to_log = move || {
        for _ in 0..batch {
            log.append(|buffer| buffer.extend_from_slice(&payload)).expect("The frame is small.");
        }
        log.write().expect("The disk works.");
        log.sync().expect("The disk works.");
    };
    let contender = |name, step| Contender { name, step, times: Vec::new() };
    let mut contenders = [
        contender("plain, zeros written", write_plainly(&dir.join("zeros"), batch, true)),
        contender("plain, growing", write_plainly(&dir.join("growing"), batch, false)),
        contender("log", Box::new(write_to_log)),
    ];
    let start = Instant::now();
    while start.elapsed() < DURATION {
        for contender in &mut contenders {
            let start = Instant::now();
            (contender.step)();
            contender.times.push(start.elapsed().as_secs_f64() * 1e6);
        }
    }
    for Contender { name, times, .. } in &mut contenders {
        let rate = (times.len() * batch) as f64 * 1e6 / times.iter().sum::<f64>();
        times.sort_by(f64::total_cmp);
        let last = times.len() - 1;
        let quantile = |share: f64| format!("{:>10.1}", times[(last as f64 * share) as usize]);
        let columns = [0.5, 0.9, 0.99, 0.999, 1.0].map(quantile).concat();
        println!("{:<24}{rate:>10.0}{columns}", format!("{name}, {batch}"));
    }
    drop(contenders);
    let start = Instant::now();
    let (_, opened) = Log::open(&folder, IDENTITY, |_| Ok(())).expect("The log opens.");
    println!("  recovered in {:.0} ms: {opened}", start.elapsed().as_secs_f64() * 1e3);
}

/// Returns a step that writes a batch to a plain file and syncs it. With `is_filled`, the file is
/// filled with zeros first; otherwise it grows.
fn write_plainly(path: &Path, batch: usize, is_filled: bool) -> Box<dyn FnMut()> {
    let file = OpenOptions::new().write(true).create(true).truncate(true).open(path);
    let file = file.expect("The file can be created.");
    if is_filled {
        file.write_all_at(&vec![0; PLAIN_FILE_SIZE as usize], 0).expect("The disk works.");
    }
    file.sync_all().expect("The disk works.");
    let bytes = vec![7; FRAME_SIZE * batch];
    let mut at = 0;
    Box::new(move || {
        file.write_all_at(&bytes, at).expect("The disk works.");
        file.sync_data().expect("The disk works.");
        at = (at + bytes.len() as u64) % (PLAIN_FILE_SIZE - bytes.len() as u64);
    })
}

/// Measures the time of `append` alone, without the disk and with a warm buffer.
fn measure_append(dir: &Path) {
    let folder = dir.join("append");
    let (mut log, _) = Log::open(&folder, IDENTITY, |_| Ok(())).expect("The log opens.");
    let payload = [7; FRAME_SIZE];
    let mut best = f64::INFINITY;
    for _ in 0..50 {
        let start = Instant::now();
        for _ in 0..1000 {
            log.append(|buffer| buffer.extend_from_slice(&payload)).expect("The frame is small.");
        }
        best = best.min(start.elapsed().as_secs_f64() * 1e6);
        log.write().expect("The disk works.");
    }
    println!("append alone: {best:.0} ns per frame");
}
