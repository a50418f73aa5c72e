//! Codecs, input and output formats, and archives. Conformance compares them with Hadoop.

use std::fs;
use std::io::Write;
use std::process::Command;

use tar::{Builder, EntryType, Header};

use crate::support::{Folder, sorted_lines, words};

const COMPRESS: &str = "-D|mapreduce.output.fileoutputformat.compress=true|\
                        -D|mapred.output.compression.codec=org.apache.hadoop.io.compress.";

const CODECS: [(&str, &str); 6] = [
    ("GzipCodec", "gz"),
    ("DefaultCodec", "deflate"),
    ("BZip2Codec", "bz2"),
    ("SnappyCodec", "snappy"),
    ("Lz4Codec", "lz4"),
    ("ZStandardCodec", "zst"),
];

/// Returns a tar file of entries, each with a name and its content or target.
fn tar(entries: &[(EntryType, &str, &str)]) -> Vec<u8> {
    let mut builder = Builder::new(Vec::new());
    for &(kind, name, text) in entries {
        let mut header = Header::new_old();
        // The library's own setters refuse the names that this is about.
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        let (content, target) = if kind.is_file() { (text, "") } else { ("", text) };
        header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
        header.set_entry_type(kind);
        header.set_size(content.len() as u64);
        header.set_cksum();
        builder.append(&header, content.as_bytes()).unwrap();
    }
    builder.into_inner().unwrap()
}

fn zip(name: &str, content: &str) -> Vec<u8> {
    let mut writer = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    writer.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
    writer.write_all(content.as_bytes()).unwrap();
    writer.finish().unwrap().into_inner()
}

#[test]
fn every_codec_reads_what_it_writes_also_joined_but_not_cut() {
    let folder = Folder::new();
    // It fills several of Hadoop's blocks.
    let text = String::from_iter((0..3000).map(|line| format!("{line}\t{:>90}\n", line % 7)));
    folder.write("in", &text);
    for (class, ending) in CODECS {
        folder.run(&format!(
            "-input|in|-output|{ending}|-mapper|cat|-reducer|NONE|{COMPRESS}{class}"
        ));
        let part = fs::read(folder.path(&format!("{ending}/part-00000.{ending}"))).unwrap();
        assert!(part.len() < text.len() / 3, "{class}");
        let name = format!("twice.{}", ending.to_uppercase());
        folder.write(&name, part.repeat(2));
        assert!(
            folder.output(&format!("-input|{name}|-mapper|cat|-reducer|NONE")) == text.repeat(2)
        );
        folder.write(&name, &part[..part.len() - 3]);
        let job = format!("-input|{name}|-output|out|-mapper|cat|-D|mapred.map.max.attempts=1");
        assert!(folder.fail(1, &job).contains(&name), "{class}");
    }
    folder.write("tool.lz4", b"\x04\x22\x4d\x18\x64\x40\xa7\0\0\0\0\x05\x5d\xcc\x02");
    assert!(folder.fail(1, "-input|tool.lz4|-output|out|-mapper|cat").contains("convert it"));
}

#[test]
fn keys_and_offsets_do_not_depend_on_the_splits() {
    let folder = Folder::new();
    folder.write("in", "\u{feff}a,1\r\n\rb,2,3\n\nc\r\nlast");
    for size in [1, 2, 3, 5, 100] {
        let job = format!("-input|in|-reducer|NONE|-D|mapred.max.split.size={size}");
        assert_eq!(
            folder.output(&format!("{job}|-mapper|cat|-D|stream.map.input.ignoreKey=false")),
            "0\ta,1\n8\t\n9\tb,2,3\n15\t\n16\tc\n19\tlast\n"
        );
        let keyed = "-inputformat|KeyValueTextInputFormat|-D|key.value.separator.in.input.line=,";
        assert_eq!(folder.output(&format!("{job}|{keyed}")), "a\t1\n\t\nb\t2,3\n\t\nc\t\nlast\t\n");
    }
    // Without a mapper, the offsets are the keys, and are sorted as numbers.
    assert_eq!(folder.output("-input|in"), "0\ta,1\n8\t\n9\tb,2,3\n15\t\n16\tc\n19\tlast\n");
}

#[test]
fn every_format_notices_a_change_of_its_input() {
    let folder = Folder::new();
    folder.write(
        "change",
        "printf b | dd of=$HERE/in bs=1 seek=12000 conv=notrunc; echo >> $HERE/in",
    );
    for format in ["KeyValueTextInputFormat", "NLineInputFormat"] {
        folder.write("in", "a\n".repeat(10_000));
        let error = folder.fail(
            1,
            &format!(
                "-input|in|-output|out|-inputformat|{format}|-slots|1|-D|mapred.map.tasks=2|\
                 -D|mapred.line.input.format.linespermap=5000|\
                 -mapper|sh -c 'cat; test $mapred_task_partition = 1 && exit; sh $HERE/change'"
            ),
        );
        assert!(error.contains("in was modified"), "{format}: {error}");
    }
}

#[test]
fn a_map_gets_a_number_of_lines_or_several_files() {
    let folder = Folder::new();
    folder.write("in/a", "\nb\r\nc\nd\ne");
    folder.write("in/empty", "");
    folder.write("in/z", "z\n");
    let job = "-input|in|-mapper|xargs|-reducer|NONE|-inputformat|org.apache.hadoop.mapred.lib.";
    let read = |words: &str| folder.output(&format!("{job}{words}")).replace("\t\n", ";");
    assert_eq!(read("NLineInputFormat"), "0;1 b;4 c;6 d;8 e;0 z;");
    let two = "NLineInputFormat|-D|mapreduce.input.lineinputformat.linespermap=2";
    assert_eq!(read(two), "0 1 b;4 c 6 d;8 e;0 z;");
    assert_eq!(read("CombineTextInputFormat|-D|stream.map.input.ignoreKey=true"), "b c d e z;");
    assert_eq!(read("CombineTextInputFormat|-D|mapred.max.split.size=9"), "0 1 b 4 c 6 d 8 e;0 z;");
}

#[test]
fn records_may_end_with_any_text_or_lie_between_tags() {
    let folder = Folder::new();
    folder.write("in", "x <<p>a\nb</p> y\n\n\n<p>c</p>");
    let job = "-input|in|-reducer|NONE|-D|mapred.map.tasks=5";
    assert_eq!(
        folder.output(&format!("{job}|-D|textinputformat.record.delimiter=\n\n")),
        "0\tx <<p>a\nb</p> y\n17\t\n<p>c</p>\n"
    );
    let tags = "-inputreader|StreamXmlRecordReader,begin=<p>,end=</p>";
    assert_eq!(folder.output(&format!("{job}|{tags}")), "<p>a\nb</p>\t\n<p>c</p>\t\n");
    folder.write("in", "<p>a</p><p>b");
    assert!(folder.fail(1, &format!("{job}|{tags}|-output|out")).contains("lacks </p>"));
}

#[test]
fn a_sequence_file_keeps_its_records_with_every_packing() {
    let (folder, (text, _)) = (Folder::new(), words(100, 5));
    folder.write("in", format!("{}long\t{}\n", text.replacen(' ', "\t", 1), "x".repeat(1 << 20)));
    let expected = folder.output("-input|in|-mapper|cat");
    for (packing, codec) in [("NONE", "Gzip"), ("RECORD", "Snappy"), ("BLOCK", "Lz4")] {
        folder.run(&format!(
            "-input|in|-output|{packing}|-mapper|cat|-outputformat|SequenceFileOutputFormat|\
             {COMPRESS}{codec}Codec|-D|mapred.output.compression.type={packing}"
        ));
        assert_eq!(folder.list(packing), ["_SUCCESS", "part-00000"]);
        for format in ["SequenceFileAsTextInputFormat", "AutoInputFormat"] {
            let job = format!("-input|{packing}|-mapper|cat|-inputformat|{format}");
            assert!(folder.output(&job) == expected, "{job}");
        }
        let part = fs::read(folder.path(packing).join("part-00000")).unwrap();
        folder.write("cut", &part[..part.len() - 1]);
        let job = "-input|cut|-output|out|-mapper|cat|-inputformat|SequenceFileInputFormat";
        assert!(folder.fail(1, job).contains("cut: "));
    }
    let job = "-input|in|-output|out|-mapper|cat|-inputformat|SequenceFileInputFormat";
    assert!(folder.fail(1, job).contains("not a sequence file"));
}

#[test]
fn a_damaged_sequence_file_makes_no_reader_panic() {
    let folder = Folder::new();
    folder.write("in", "a\tb\nc\td\n");
    for packing in ["NONE", "RECORD", "BLOCK"] {
        folder.run(&format!(
            "-input|in|-output|{packing}|-mapper|cat|-outputformat|SequenceFileOutputFormat|\
             {COMPRESS}SnappyCodec|-D|mapred.output.compression.type={packing}"
        ));
        let part = fs::read(folder.path(packing).join("part-00000")).unwrap();
        for (at, byte) in (0..part.len()).flat_map(|at| [0, 0x80, 0xff].map(|byte| (at, byte))) {
            let mut damaged = part.clone();
            damaged[at] = byte;
            synod_mapreduce::fuzzing::decode(&damaged);
        }
    }
}

#[test]
fn ranges_are_found_in_every_format() {
    let (folder, (text, _)) = (Folder::new(), words(300, 6));
    folder.write("in", &text);
    for format in [
        "-inputformat|NLineInputFormat|-D|mapred.line.input.format.linespermap=100",
        "-D|textinputformat.record.delimiter=\n",
    ] {
        let output = folder.output(&format!(
            "-input|in|-mapper|cat|-partitioner|range|-numReduceTasks|3|-lazyOutput|{format}|\
             -D|stream.map.input.ignoreKey=true"
        ));
        assert_eq!(output, sorted_lines(&text).join("\t\n") + "\t\n");
    }
}

#[test]
fn an_output_may_lack_empty_parts_its_marker_or_its_values() {
    let folder = Folder::new();
    folder.write("in", "a\n");
    let job = "-input|in|-mapper|cat|-numReduceTasks|3";
    folder.run(&format!("{job}|-output|lazy|-lazyOutput|{COMPRESS}GzipCodec"));
    assert_eq!(folder.list("lazy"), ["_SUCCESS", "part-00002.gz"]);
    folder.run(&format!("{job}|-output|null|-outputformat|NullOutputFormat"));
    assert_eq!(folder.list("null"), ["_SUCCESS"]);
    let unmarked = "-D|mapreduce.fileoutputcommitter.marksuccessfuljobs=false";
    folder.run(&format!("{job}|-output|unmarked|-lazyOutput|{unmarked}"));
    assert_eq!(folder.list("unmarked"), ["part-00002"]);
    let keys = "-D|stream.reduce.input=keyonlytext|-D|stream.reduce.output=keyonlytext";
    assert_eq!(folder.output(&format!("{job}|-reducer|cat|{keys}")), "a\n");
    // The marker of another job's output stays.
    let mapper = "sh -c 'mkdir $HERE/null/x; touch $HERE/null/x/_SUCCESS'";
    folder.fail(1, &format!("-input|in|-output|null/x|-mapper|{mapper}|{unmarked}"));
    assert_eq!(folder.list("null/x"), ["_SUCCESS"]);
}

#[test]
fn archives_are_unpacked_with_their_links() {
    let folder = Folder::new();
    folder.write("in", "\n");
    let script = "#!/bin/sh\ncat env/copy env/link z.zip/é/b plain.txt c/é/b; env/sh -c 'echo sh'";
    let entries = [
        (EntryType::Directory, "./", ""),
        (EntryType::Regular, "./bin/run", script),
        (EntryType::Regular, "/a", "old"),
        (EntryType::Regular, "a", "a"),
        (EntryType::Link, "copy", "a"),
        (EntryType::Symlink, "link", "a"),
        (EntryType::Symlink, "sh", "/bin/sh"),
    ];
    folder.write("e.tar", tar(&entries));
    assert!(Command::new("gzip").arg(folder.path("e.tar")).status().unwrap().success());
    folder.write("z.zip", zip("é/b", "b"));
    folder.write("plain.txt", "p");
    let archives = "-archives|e.tar.gz#env,z.zip,plain.txt|-cacheArchive|z.zip#c";
    assert_eq!(folder.output(&format!("-input|in|{archives}|-mapper|env/bin/run")), "aabpbsh\t\n");
}

#[test]
fn an_archive_writes_nothing_outside_its_directory() {
    let folder = Folder::new();
    folder.write("in", "\n");
    folder.write("outside/kept", "kept");
    let outside = folder.path("outside").display().to_string();
    let kept = format!("{outside}/kept");
    // The archive's directory is five levels below this folder.
    let climbing = "../../../../../outside/new";
    let link = (EntryType::Symlink, "link", &*outside);
    let job = |name: &str| format!("-input|in|-output|out|-mapper|cat|-archives|{name}");
    for (entries, reason) in [
        (&[(EntryType::Regular, climbing, "x")][..], "leads out"),
        (&[link, (EntryType::Regular, "link/new", "x")], "through a link"),
        (&[link, (EntryType::Directory, "link/new/", "")], "through a link"),
        (&[link, (EntryType::Link, "copy", "link/kept")], "through a link"),
        (&[(EntryType::Link, "copy", "../../../../../outside/kept")], "leads out"),
        (&[(EntryType::Link, "copy", &*kept)], "No such file"),
        (&[(EntryType::Fifo, "pipe", "")], "no file, directory or link"),
    ] {
        folder.write("a.tar", tar(entries));
        let error = folder.fail(1, &job("a.tar"));
        assert!(error.contains(reason), "{entries:?}: {error}");
    }
    folder.write("a.zip", zip(climbing, "x"));
    assert!(folder.fail(1, &job("a.zip")).contains("leads out"));
    folder.write("a.tar", &tar(&[(EntryType::Regular, "a", &"x".repeat(2000))])[..1000]);
    assert!(folder.fail(1, &job("a.tar")).contains("cannot unpack the archive a.tar"));
    // A file replaces a link, and is not written through it.
    folder.write("a.tar", tar(&[(EntryType::Symlink, "a", &kept), (EntryType::Regular, "a", "x")]));
    folder.run(&job("a.tar"));
    assert_eq!(folder.list("outside"), ["kept"]);
    assert_eq!(folder.read("outside"), "kept");
}

/// Returns a sequence file without compression. Each class comes with its object in one record.
fn sequence_file(objects: [(&str, &[u8]); 2], marker: &[u8]) -> Vec<u8> {
    let mut file = b"SEQ\x06".to_vec();
    for (class, _) in objects {
        let class = format!("org.apache.hadoop.io.{class}");
        file.push(class.len() as u8);
        file.extend(class.bytes());
    }
    let [key, value] = objects.map(|(_, object)| object);
    let lengths = [key.len() + value.len(), key.len()].map(|it| (it as u32).to_be_bytes());
    [&file, &[0; 6][..], marker, &lengths.concat(), key, value].concat()
}

#[test]
fn without_a_mapper_the_objects_of_a_sequence_file_keep_their_classes() {
    let folder = Folder::new();
    let null = ("NullWritable", &b""[..]);
    let text = ("Text", &b"\x06(null)"[..]);
    let copy = |job: &str, objects: [(&str, &[u8]); 2]| {
        folder.run(&format!("{job}|-output|out|-outputformat|SequenceFileOutputFormat"));
        let part = fs::read(folder.path("out/part-00000")).unwrap();
        fs::remove_dir_all(folder.path("out")).unwrap();
        let record = 8 + objects[0].1.len() + objects[1].1.len();
        assert_eq!(part, sequence_file(objects, &part[part.len() - record - 16..][..16]), "{job}");
    };
    for (objects, printed) in [
        ([null, text], "(null)\n"),
        ([text, null], "(null)\n"),
        ([null, null], ""),
        ([("VLongWritable", b"\x07"), ("BytesWritable", b"\0\0\0\x02hi")], "7\t68 69\n"),
    ] {
        folder.write("in", sequence_file(objects, &[7; 16]));
        for format in ["SequenceFileInputFormat", "AutoInputFormat"] {
            let job = format!("-input|in|-reducer|NONE|-inputformat|{format}");
            assert_eq!(folder.output(&job), printed, "{job}");
            copy(&job, objects);
        }
    }
    folder.write("in", sequence_file([null, null], &[7; 16]));
    let as_text = "-input|in|-reducer|NONE|-inputformat|SequenceFileAsTextInputFormat";
    assert_eq!(folder.output(as_text), "(null)\t(null)\n");
    // The offset of a line is a number.
    folder.write("in", "(null)\n");
    for job in ["-input|in", "-input|in|-reducer|NONE|-inputformat|AutoInputFormat"] {
        copy(job, [("LongWritable", &[0; 8]), text]);
    }
}
