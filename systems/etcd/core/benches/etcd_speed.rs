//! Measures the speed and the memory of the etcd machine: `cargo bench -p store --bench etcd_speed
//! [KEYS]`, with a million keys unless said otherwise. Keys have 20 bytes and arrive in random
//! order; values have 256 bytes.

use std::alloc::{GlobalAlloc, Layout, System};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use replica::Machine;
use store::etcd::{Command, Compact, DeleteRange, Etcd, Keys, Put, Query, Range};

const VALUE_SIZE: usize = 256;

/// Counts the bytes that the program has allocated and not yet freed.
struct CountingAllocator;

static ALLOCATED: AtomicUsize = AtomicUsize::new(0);

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

#[expect(unsafe_code, reason = "an allocator cannot be written without it")]
// SAFETY: All calls are passed on to the allocator of the system.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATED.fetch_add(layout.size(), Ordering::Relaxed);
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, start: *mut u8, layout: Layout) {
        ALLOCATED.fetch_sub(layout.size(), Ordering::Relaxed);
        unsafe { System.dealloc(start, layout) }
    }

    unsafe fn realloc(&self, start: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        ALLOCATED.fetch_add(size, Ordering::Relaxed);
        ALLOCATED.fetch_sub(layout.size(), Ordering::Relaxed);
        unsafe { System.realloc(start, layout, size) }
    }
}

fn main() {
    let argument = std::env::args().skip(1).find(|argument| argument != "--bench");
    let keys = argument.map_or(1_000_000, |keys| keys.parse().expect("KEYS is a number."));
    println!("{keys} keys of 20 bytes, values of {VALUE_SIZE} bytes");
    let before = (resident_bytes(), ALLOCATED.load(Ordering::Relaxed));
    let mut etcd = Etcd::default();
    measure("put, new keys", keys, |n| put(&mut etcd, n));
    print_memory("memory, not compacted", before, keys);
    let revision = etcd.revision();
    measure("compact", 1, |_| {
        etcd.apply(Command::Compact(Compact { revision }), 0);
    });
    // Every write processes a part of the compaction, even if it changes nothing.
    let nothing = DeleteRange { keys: Keys::One(Bytes::from_static(b"none")), prev_kv: false };
    measure("write while the compaction continues", keys / 2, |_| {
        etcd.apply(Command::DeleteRange(nothing.clone()), 0);
    });
    print_memory("memory, compacted", before, keys);

    measure("get", keys, |n| read(&etcd, Range::new(Keys::One(key(random(n) % keys)))));
    measure("range of about 100 keys", keys / 10, |n| {
        let first = random(n);
        let end = first.saturating_add(u64::MAX / keys * 100);
        read(&etcd, Range::new(Keys::Between(name(first), name(end))));
    });
    measure("count all keys", 5, |_| {
        read(&etcd, Range { count_only: true, ..Range::new(Keys::From(key(0).slice(..1))) });
    });
    let writes = keys / 5;
    measure("put, 1,000 keys", writes, |n| put(&mut etcd, random(n) % 1000));
    measure("put, all keys", writes, |n| put(&mut etcd, random(n) % keys));
    let mut clone = None;
    measure("clone", 1, |_| clone = Some(etcd.clone()));
    measure("put, all keys, while the clone lives", writes, |n| put(&mut etcd, random(n) % keys));
    thread::scope(|scope| {
        scope.spawn(|| measure("drop of the clone, in its own thread", 1, |_| clone = None));
        measure("put, all keys, after it is dropped", writes, |n| put(&mut etcd, random(n) % keys));
    });
    let mut etcd = Some(etcd);
    measure("drop of the store", 1, |_| etcd = None);
}

/// Scrambles a number (the finalizer of SplitMix64). Different numbers stay different.
fn random(n: u64) -> u64 {
    let n = (n ^ (n >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let n = (n ^ (n >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    n ^ (n >> 31)
}

/// Returns the key with a number below the number of keys.
fn key(n: u64) -> Bytes {
    name(random(n))
}

fn name(position: u64) -> Bytes {
    Bytes::from(format!("key-{position:016x}").into_bytes())
}

fn put(etcd: &mut Etcd, n: u64) {
    let value = Bytes::from(vec![n as u8; VALUE_SIZE]);
    etcd.apply(Command::Put(Put::new(key(n), value)), 0);
}

fn read(etcd: &Etcd, range: Range) {
    std::hint::black_box(etcd.query(&Query::Range(range)));
}

/// Executes a step `count` times, and prints its CPU time, which other load hardly affects, and its
/// latencies.
fn measure(what: &str, count: u64, mut step: impl FnMut(u64)) {
    let mut times = Vec::with_capacity(count as usize);
    let cpu_before = cpu_time();
    let mut last = Instant::now();
    for n in 0..count {
        step(n);
        let now = Instant::now();
        times.push(now - last);
        last = now;
    }
    let cpu = (cpu_time() - cpu_before).as_secs_f64() * 1e6 / count as f64;
    times.sort_unstable();
    let micros = |part: f64| {
        let time: Duration = times[((times.len() - 1) as f64 * part) as usize];
        time.as_secs_f64() * 1e6
    };
    println!(
        "{what:<40}{cpu:>10.2} us CPU   p50 {:.2} us, p99 {:.2}, p99.9 {:.1}, max {:.0}",
        micros(0.5),
        micros(0.99),
        micros(0.999),
        micros(1.0)
    );
}

/// Returns the CPU time of this thread (Linux, `/proc/thread-self/schedstat`).
fn cpu_time() -> Duration {
    let text =
        std::fs::read_to_string("/proc/thread-self/schedstat").expect("Linux has this file.");
    let nanos = text.split_whitespace().next().and_then(|nanos| nanos.parse().ok());
    Duration::from_nanos(nanos.expect("The file starts with the CPU time."))
}

fn print_memory(what: &str, before: (usize, usize), keys: u64) {
    let resident = (resident_bytes() - before.0) as u64 / keys;
    let allocated = (ALLOCATED.load(Ordering::Relaxed) - before.1) as u64 / keys;
    println!("{what:<40}{resident:>6} bytes a key resident, {allocated} allocated");
}

/// Returns the resident memory of this process in bytes (Linux, proc(5), `VmRSS`).
fn resident_bytes() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").expect("Linux has this file.");
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<usize>().ok());
    kib.expect("The file states the resident memory.") << 10
}
