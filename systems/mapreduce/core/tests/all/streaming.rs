//! The rules for lines, keys and commands, against plain references.

use std::convert::Infallible;

use mapreduce::streaming::buffer::SortBuffer;
use mapreduce::streaming::keys::{KeyParts, Partitioner};
use mapreduce::streaming::lines::{SplitLines, splits};
use mapreduce::streaming::record::Record;
use mapreduce::streaming::selection::Selection;
use mapreduce::streaming::words::split_command;
use model::Random;

fn draw(random: &mut Random, letters: &[u8], most: u64) -> Vec<u8> {
    (0..random.below(most)).map(|_| letters[random.below(letters.len() as u64) as usize]).collect()
}

/// Sorts keys, which are separated by spaces. Their fields are separated by colons.
fn sorted(options: &str, keys: &str) -> String {
    let (parts, mut keys) =
        (KeyParts::parse(options, b":").unwrap(), Vec::from_iter(keys.split(' ')));
    keys.sort_by_key(|key| {
        let mut rank = Vec::new();
        parts.append_rank(key.as_bytes(), &mut rank);
        rank
    });
    keys.join(" ")
}

#[test]
fn every_line_is_in_one_split_whatever_the_sizes() {
    let mut random = Random::new(1);
    for _ in 0..5000 {
        let text = String::from_utf8(draw(&mut random, b"ab\r\n", 30)).unwrap();
        let mut expected = text.replace("\r\n", "\n").replace('\r', "\n");
        expected.extend((!expected.is_empty() && !expected.ends_with('\n')).then_some('\n'));
        let file = if random.chance(1, 4) { format!("\u{feff}{text}") } else { text };
        let (size, block, mut read) = (1 + random.below(12), 3 + random.below(5), Vec::<u8>::new());
        for range in splits(file.len() as u64, size) {
            let mut rest = file.as_bytes()[range.start as usize..].to_vec();
            let mut lines = SplitLines::new(range);
            for block in rest.chunks_mut(block as usize) {
                read.extend(if lines.is_done() { &[] } else { lines.take(block) });
            }
            read.extend(lines.finish());
        }
        assert_eq!(read, expected.as_bytes(), "{file:?} in splits of {size}, blocks of {block}");
    }
}

#[test]
fn the_buffer_sorts_as_a_stable_sort_does() {
    let (mut random, mut buffer) = (Random::new(2), SortBuffer::new(1 << 20));
    let mut expected = Vec::new();
    for index in 0..3000 {
        let (partition, key) = (random.below(2) as u16, draw(&mut random, b"\0\0\0\0\0\xff", 12));
        let value = format!("{index:width$}", width = 250 + index % 10).into_bytes();
        buffer.push(partition, Record { rank: &[], key: &key, value: &value });
        expected.push((partition, key, value));
    }
    buffer.sort();
    expected.sort_by(|a, b| (a.0, &a.1).cmp(&(b.0, &b.1)));
    let mut found = Vec::new();
    let Ok(()) = buffer.each(|partition, it, _| {
        found.push((partition, it.key.to_vec(), it.value.to_vec()));
        Ok::<(), Infallible>(())
    });
    assert!(found == expected);
}

#[test]
fn parts_of_keys_sort_as_text_or_as_numbers() {
    let numbers = "-100 -20 -1.5 -1.25 -.5 x -0.0 0 .05 0.5 1 001.0 1.25kg 9 10";
    assert_eq!(
        sorted("-n", "10 9 1.25kg 1 001.0 0.5 .05 x -0.0 0 -.5 -1.25 -1.5 -20 -100"),
        numbers
    );
    assert_eq!(sorted("-k2,2nr -k1,1", "b:9 a:10 c a:9"), "a:10 a:9 b:9 c");
    assert_eq!(sorted("-r", "a ab a\0 b"), "b ab a\0 a");
    assert_eq!(sorted("-k 1.2,1.3", "azz: bab9 cab1 daa"), "daa bab9 cab1 azz:");
    for invalid in ["-k", "-k0", "-k1.0", "-k1,x", "-u", "k1"] {
        assert!(KeyParts::parse(invalid, b":").is_err(), "{invalid}");
    }
}

#[test]
fn hashes_are_those_of_java() {
    // In Java, "hello".hashCode() is 99162322. Text begins with 1, which adds 31 to the fifth.
    let parts = Partitioner::Parts(KeyParts::parse("-k2,2", b":").unwrap());
    assert_eq!(parts.partition(b"a:hello:b", &[], u32::MAX), 99_162_322);
    assert_eq!(Partitioner::Hash.partition(b"hello", &[], u32::MAX), 99_162_322 + 31_u32.pow(5));
    assert_eq!(Partitioner::Hash.partition(b"\xff", &[], u32::MAX), 30, "Bytes have a sign.");
    assert_eq!(Partitioner::StringHash.partition(b"hello", &[], u32::MAX), 99_162_322);
    assert_eq!(Partitioner::StringHash.partition("é".as_bytes(), &[], u32::MAX), 0xe9);
}

#[test]
fn a_selection_takes_fields_in_the_order_of_its_list() {
    let select = |specification: &str, line: &str| {
        let (key, value) = Selection::parse(specification, b".").unwrap().select(line.as_bytes());
        [key, value].map(|it| it.map_or("none".into(), |it| String::from_utf8(it).unwrap()))
    };
    assert_eq!(select("3,-1:2-,0", "a.b.c.d.."), ["d.a.b", "a.c.d"]);
    assert_eq!(select("1,7", "a.b"), ["b.", "none"]);
    assert_eq!(select("0-:5-", "a.b"), ["none", ""]);
    assert!(Selection::parse("1-x:2", b".").is_err());
}

#[test]
fn a_command_has_words_and_no_shell() {
    assert_eq!(
        split_command(r#" sh  -c 'a "b" | c'  $HOME"#),
        ["sh", "-c", r#"a "b" | c"#, "$HOME"]
    );
    assert_eq!(split_command(r#"cut -d" " '' a\ b"#), ["cut", "-d", " ", "a\\", "b"]);
}
