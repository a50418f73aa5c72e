//! The store and its questions, beside a plain list of spans.

use std::collections::BTreeSet;

use dapper::batch::Batch;
use dapper::block::VERSION;
use dapper::draft::{Draft, export};
use dapper::filter::{Attribute, Filter};
use dapper::limits::{MAX_SCAN_BYTES, MAX_TRACE_SPANS};
use dapper::overview::choose;
use dapper::question::{Answer, Position, Question, Rank};
use dapper::search::Page;
use dapper::store::{Bounds, OpenError, Store, file_name};
use dapper::{TraceId, otlp};
use files::{Files, Image, MemoryFiles};
use model::Random;

const BOUNDS: Bounds = Bounds { disk_bytes: 1 << 20, segment_bytes: 2_000, index_bytes: u64::MAX };

struct Disk(Store, MemoryFiles);

impl Disk {
    fn open(image: &Image, bounds: Bounds) -> Result<Disk, OpenError> {
        let mut files = MemoryFiles::new(512, image);
        Ok(Disk(Store::open(&mut files, bounds, None)?, files))
    }

    fn with_traces(count: u128, bounds: Bounds) -> Disk {
        let mut disk = Disk::open(&Image::default(), bounds).unwrap();
        (1..=count).for_each(|trace| disk.add(&[Draft { trace, id: 1, ..Draft::default() }]));
        disk
    }

    fn add(&mut self, drafts: &[Draft]) {
        self.0.append(&mut self.1, &Batch::of(&export(drafts)).unwrap().blocks).unwrap();
    }

    fn ask(&self, question: Question) -> Answer {
        question.answer(self.0.index(), &self.1).unwrap()
    }

    fn missing(&self, count: u128) -> Vec<u128> {
        (1..=count).filter(|it| self.ask(Question::Spans(TraceId(*it))).bytes.is_empty()).collect()
    }
}

#[test]
fn the_pages_of_a_search_over_two_collectors_find_what_a_plain_list_does() {
    let (mut random, mut all) = (Random::new(1), Vec::new());
    let mut disks = [(); 2].map(|()| Disk::with_traces(0, BOUNDS));
    let (names, attributes) = (["a", "b", "c"], [[("k", "0")], [("k", "1")], [("j", "1")]]);
    for _ in 0..40 {
        let drafts = [(); 5].map(|()| {
            let [service, name, attribute] = [(); 3].map(|()| random.below(3) as usize);
            let start = random.below(100);
            Draft {
                service: names[service],
                name: names[name],
                attributes: &attributes[attribute],
                trace: (1 + random.below(120)).into(),
                id: 1 + random.below(1_000),
                parent: random.below(3),
                times: (start, start + random.below(10)),
                is_error: random.chance(1, 4),
                ..Draft::default()
            }
        });
        disks[random.below(2) as usize].add(&drafts);
        all.extend(drafts);
    }
    for bits in 0..64 {
        let has = |bit: u32| bits >> bit & 1 == 1;
        let attribute = Attribute { key: "k".into(), text: "1".into(), double: None };
        let filter = Filter {
            service: has(0).then(|| "a".into()),
            name: has(1).then(|| "b".into()),
            attributes: Vec::from_iter(has(2).then_some(attribute)),
            only_errors: has(3),
            duration: if has(4) { (3, 7) } else { Filter::ANY.duration },
            starts: if has(5) { (20, 70) } else { Filter::ANY.starts },
        };
        let expected = all.iter().filter(|it| {
            let (start, duration) = (it.times.0, it.times.1 - it.times.0);
            let facts =
                [it.service == "a", it.name == "b", it.attributes == [("k", "1")], it.is_error];
            let facts =
                facts.into_iter().chain([(3..=7).contains(&duration), (20..=70).contains(&start)]);
            (0..).zip(facts).all(|(bit, is_true)| is_true || !has(bit))
        });
        let mut anchors = Vec::from_iter(expected.clone());
        anchors.sort_by_key(|it| (it.trace, it.parent != 0, it.times.0));
        anchors.dedup_by_key(|it| it.trace);
        anchors.sort_by_key(|it| (it.times.0, it.trace));
        let newest = Vec::from_iter(anchors.iter().rev().map(|it| TraceId(it.trace)));
        assert_eq!(search_by_rank(&disks, &filter, 1 + (bits + 8) % 9), newest, "{filter:?}");
        let expected = BTreeSet::from_iter(expected.map(|it| TraceId(it.trace)));
        assert_eq!(search(&disks, &filter), expected, "{filter:?}");
    }
}

fn search_by_rank(disks: &[Disk; 2], filter: &Filter, limit: usize) -> Vec<TraceId> {
    let mut found = Vec::new();
    let mut cursor = Some(Rank::TOP);
    while let Some(below) = cursor {
        let mut page = Page::new(filter.clone(), below, limit);
        while let Some(question) = page.question() {
            page.receive(&disks.each_ref().map(|disk| disk.ask(question.clone())));
        }
        let (traces, next) = page.finish();
        assert!(traces.len() == limit || traces.len() < limit && next.is_none());
        found.extend(traces);
        cursor = next;
    }
    found
}

fn search(disks: &[Disk; 2], filter: &Filter) -> BTreeSet<TraceId> {
    let (mut positions, mut found) = ([Some(Position::NEWEST); 2], BTreeSet::new());
    while positions != [None; 2] {
        let ask =
            |at: usize| Some(disks[at].ask(Question::Matches(filter.clone(), positions[at]?, 7)));
        let answers = [0, 1].map(|at| ask(at).unwrap_or_default());
        let page = choose(&answers, &mut positions, 7);
        assert!(page.len() <= 7);
        found.extend(page);
    }
    found
}

#[test]
fn a_full_store_keeps_its_newest_spans_also_under_a_lower_bound() {
    let mut disk = Disk::with_traces(200, Bounds { disk_bytes: 12_000, ..BOUNDS });
    for disk_bytes in [12_000, 6_000] {
        disk = Disk::open(&disk.1.durable(), Bounds { disk_bytes, ..BOUNDS }).unwrap();
        let bytes = disk.1.durable().values().map(|file| file.len() as u64).sum::<u64>();
        assert!((disk_bytes - BOUNDS.segment_bytes..=disk_bytes).contains(&bytes), "{bytes}");
        let missing = disk.missing(200);
        assert_eq!(missing, Vec::from_iter(1..=missing.len() as u128));
        assert_eq!(disk.0.index().totals().spans, 200 - missing.len() as u64);
    }
}

#[test]
fn a_flipped_bit_costs_one_block_and_is_reported() {
    let image = Disk::with_traces(20, BOUNDS).1.durable();
    for at in (0..image[&file_name(1)].len()).step_by(37) {
        let mut disk = Disk::open(&image, BOUNDS).unwrap();
        let byte = disk.1.read(&file_name(1), at as u64, 1).unwrap()[0];
        disk.1.write(&file_name(1), at as u64, &[byte ^ 4]).unwrap();
        disk.1.sync(&file_name(1)).unwrap();
        for disk in [Disk::open(&disk.1.durable(), BOUNDS).unwrap(), disk] {
            let [lost] = disk.missing(20)[..] else { panic!("byte {at}: {:?}", disk.missing(20)) };
            assert!(disk.ask(Question::Spans(TraceId(lost))).damaged > 0, "byte {at}");
        }
    }
}

#[test]
fn damage_in_the_last_commit_is_reported_after_every_start() {
    let last_commit = Disk::with_traces(1, BOUNDS).0.index().totals().bytes as usize;
    let damages: [fn(&mut Vec<u8>, usize); 4] = [
        |file, commit| file[commit + 50] ^= 4,
        |file, commit| file[commit..].fill(0),
        |file, commit| file.truncate(commit + 50),
        Vec::truncate,
    ];
    for damage in damages {
        let mut image = Disk::with_traces(2, BOUNDS).1.durable();
        damage(image.get_mut(&file_name(1)).unwrap(), last_commit);
        // The first new span seals the damaged segment.
        let bounds = Bounds { segment_bytes: 1, ..BOUNDS };
        for trace in [3, 4] {
            let mut disk = Disk::open(&image, bounds).unwrap();
            disk.add(&[Draft { trace, id: 1, ..Draft::default() }]);
            assert_eq!(disk.missing(trace), [2]);
            assert!(disk.ask(Question::Spans(TraceId(2))).damaged > 0);
            image = disk.1.durable();
        }
    }
}

#[test]
fn a_segment_that_is_shortened_or_missing_is_reported_until_an_operator_removes_it() {
    let intact = Disk::with_traces(30, BOUNDS);
    let newest = intact.0.index().segments().last().unwrap().number;
    let one_block = Disk::with_traces(1, BOUNDS).0.index().totals().bytes as usize;
    assert!(newest > 2);
    for name in [1, 2, newest].map(file_name) {
        for length in [Some(0), Some(one_block), None] {
            let mut image = intact.1.durable();
            match length {
                Some(length) => image.get_mut(&name).unwrap().truncate(length),
                None => _ = image.remove(&name),
            }
            for start in ["first", "second"] {
                let disk = Disk::open(&image, BOUNDS).unwrap();
                let lost = TraceId(disk.missing(30)[0]);
                assert!(disk.ask(Question::Spans(lost)).damaged > 0, "{name} {length:?}: {start}");
                image = disk.1.durable();
            }
            image.remove(&name).unwrap();
            for _ in 0..2 {
                let disk = Disk::open(&image, BOUNDS).unwrap();
                assert_eq!(disk.ask(Question::Services).damaged, 0, "{name} {length:?}");
                image = disk.1.durable();
            }
        }
    }
}

#[test]
fn a_segment_that_vanishes_under_a_reader_is_reported_unless_it_was_too_old() {
    let bounds = Bounds { disk_bytes: 6_000, ..BOUNDS };
    let mut disk = Disk::with_traces(20, bounds);
    let earlier = disk.0.index().clone();
    (21..=100).for_each(|trace| disk.add(&[Draft { trace, id: 1, ..Draft::default() }]));
    let answer = Question::Spans(TraceId(1)).answer(&earlier, &disk.1).unwrap();
    assert_eq!((answer.bytes.len(), answer.damaged), (0, 0));
    assert_eq!(Disk::open(&disk.1.durable(), bounds).unwrap().0.index().totals().damaged, 0);

    let mut disk = Disk::with_traces(20, bounds);
    disk.1.remove(&file_name(1)).unwrap();
    assert!(disk.ask(Question::Spans(TraceId(1))).damaged > 0);
}

#[test]
fn a_later_format_is_refused() {
    let mut image = Disk::with_traces(1, BOUNDS).1.durable();
    let file = image.get_mut(&file_name(1)).unwrap();
    file[4] = VERSION as u8 + 1;
    let checksum = crc32c::crc32c(&file[..40]);
    file[40..44].copy_from_slice(&checksum.to_le_bytes());
    let refusal = OpenError::Version(file_name(1), VERSION + 1);
    assert_eq!(Disk::open(&image, BOUNDS).err(), Some(refusal));
}

#[test]
fn invalid_spans_are_counted_and_the_others_fill_several_blocks() {
    let (huge, valid) = ("x".repeat(1 << 20), Draft { trace: 1, id: 1, ..Draft::default() });
    let mut drafts = Vec::from_iter((1..=3_000).map(|trace| Draft { trace, ..valid }));
    drafts.extend([Draft { trace: 0, ..valid }, Draft { id: 0, ..valid }]);
    drafts.extend([Draft { name: &huge, ..valid }, Draft { service: &huge[..1025], ..valid }]);
    let batch = Batch::of(&export(&drafts)).unwrap();
    assert_eq!((batch.accepted, batch.rejected, batch.blocks.len()), (3_000, 4, 3));
    let mut disk = Disk::with_traces(0, BOUNDS);
    disk.add(&drafts);
    for trace in [1, 1_019, 1_020, 3_000] {
        assert_eq!(otlp::spans(&disk.ask(Question::Spans(TraceId(trace))).bytes).count(), 1);
    }
}

#[test]
fn a_search_that_exceeds_its_scan_continues_in_order() {
    let mut disk = Disk::with_traces(0, Bounds { disk_bytes: u64::MAX, ..BOUNDS });
    let wanted = |start: u64| Draft {
        trace: start.into(),
        id: 1,
        times: (start, start + 1),
        ..Draft::default()
    };
    disk.add(&[wanted(1), wanted(9)]);
    let name = "x".repeat(1_000_000);
    let filler = Batch::of(&export(&[Draft { name: &name, times: (5, 5), ..wanted(5) }])).unwrap();
    for _ in 0..=MAX_SCAN_BYTES / name.len() {
        disk.0.append(&mut disk.1, &filler.blocks).unwrap();
    }
    disk.add(&[wanted(3)]);
    let mut cursor = Some(Rank::TOP);
    for expected in [vec![TraceId(9)], vec![TraceId(3), TraceId(1)]] {
        let mut page = Page::new(Filter { duration: (1, 1), ..Filter::ANY }, cursor.unwrap(), 5);
        while let Some(question) = page.question() {
            page.receive(&[disk.ask(question)]);
        }
        let (traces, next) = page.finish();
        assert_eq!(traces, expected);
        cursor = next;
    }
    assert_eq!(cursor, None);
}

#[test]
fn a_giant_trace_hides_no_other_one_of_the_same_answer() {
    let mut disk = Disk::with_traces(1, Bounds::for_disk(64 << 20));
    let giant =
        (1..=MAX_TRACE_SPANS as u64 + 1).map(|id| Draft { trace: 2, id, ..Draft::default() });
    disk.add(&Vec::from_iter(giant));
    let answer = disk.ask(Question::Traces(vec![TraceId(2), TraceId(1)]));
    let traces = Vec::from_iter(otlp::spans(&answer.bytes).map(|it| otlp::Span::of(it.1).trace));
    assert_eq!((answer.is_cut, traces.len()), (true, MAX_TRACE_SPANS + 1));
    assert_eq!(traces.last(), Some(&TraceId(1)));
}
