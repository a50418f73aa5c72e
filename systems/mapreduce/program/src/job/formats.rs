//! The options and properties that choose the formats of a job's input and output.

use super::options::{Options, simple_name};
use super::properties::Properties;
use crate::extras::{Container, OutputFormat};
use crate::formats::codec::Codec;
use crate::formats::input::{Framing, InputFormat, Shown};
use crate::formats::sequence::Packing;

const TEXT_INPUT: &str = "TextInputFormat";
const READER_INPUT: &str = "StreamInputFormat";
const COMBINED_INPUT: &str = "CombineTextInputFormat";

/// Returns whether one of the four streams of programs, such as `stream.map.output`, has only keys.
pub fn has_only_keys(
    stream: &'static str,
    options: &Options,
    given: &mut Properties,
) -> Result<bool, String> {
    let property = given.text(stream);
    match options.io.clone().or(property).map(|it| it.trim().to_ascii_lowercase()).as_deref() {
        None | Some("text") => Ok(false),
        Some("keyonlytext") => Ok(true),
        Some(other) => Err(format!("{other} is not supported: {stream} is text or keyonlytext")),
    }
}

/// Returns the format of the input. `has_program` says that the mapper is not built in.
pub fn input(
    options: &Options,
    has_program: bool,
    given: &mut Properties,
) -> Result<InputFormat, String> {
    let (class, framing) =
        match (options.inputformat.as_deref().map(simple_name), &options.inputreader) {
            (None | Some(READER_INPUT), Some(reader)) => (READER_INPUT, elements(reader, given)?),
            (Some(_), Some(_)) => {
                return Err("give --inputformat or --inputreader, not both".into());
            }
            (class, None) => {
                let class = class.unwrap_or(TEXT_INPUT);
                (class, framing(class, has_program, given)?)
            }
        };
    let shown = if has_only_keys("stream.map.input", options, given)? && has_program {
        Shown::Key
    } else if !has_program {
        if class == TEXT_INPUT { Shown::Value } else { Shown::Both(Vec::new()) }
    } else if given.switch("stream.map.input.ignoreKey", class == TEXT_INPUT)? {
        Shown::Value
    } else {
        Shown::Both(given.separator("stream.map.input.field.separator"))
    };
    Ok(InputFormat { framing, shown, combines: class == COMBINED_INPUT })
}

/// Returns the format of the output, and the compression of its whole files.
pub fn output(
    options: &Options,
    omits_values: bool,
    given: &mut Properties,
) -> Result<(OutputFormat, Option<Codec>), String> {
    let codec = codec(given)?;
    let container = match options.outputformat.as_deref().map(simple_name) {
        None | Some("TextOutputFormat") => Container::Text,
        Some("SequenceFileOutputFormat") => Container::Sequence(packing(codec, given)?),
        Some("NullOutputFormat") => Container::Nothing,
        Some(other) => {
            return Err(format!(
                "the output format {other} is not supported: use TextOutputFormat, \
                 SequenceFileOutputFormat or NullOutputFormat"
            ));
        }
    };
    let replication = given.number("dfs.replication", 1..=u8::MAX)?;
    let format = OutputFormat {
        container,
        omits_values,
        is_lazy: options.lazy_output || container == Container::Nothing,
        removes_marker: !given.switch("mapreduce.fileoutputcommitter.marksuccessfuljobs", true)?,
        replication,
    };
    Ok((format, if container == Container::Text { codec } else { None }))
}

fn framing(class: &str, has_program: bool, given: &mut Properties) -> Result<Framing, String> {
    const SEPARATOR: &str = "mapreduce.input.keyvaluelinerecordreader.key.value.separator";
    const LINES: &str = "mapreduce.input.lineinputformat.linespermap";
    Ok(match class {
        TEXT_INPUT | COMBINED_INPUT => match given.text("textinputformat.record.delimiter") {
            Some(delimiter) if !delimiter.is_empty() => Framing::Delimited(delimiter.into()),
            _ => Framing::Lines,
        },
        "KeyValueTextInputFormat" => match given.separator(SEPARATOR)[..] {
            [byte] => Framing::KeyedLines(byte),
            _ => return Err(format!("{SEPARATOR} is one byte, because Hadoop uses no more")),
        },
        "NLineInputFormat" => {
            Framing::CountedLines(given.number(LINES, 1..=u64::MAX)?.unwrap_or(1))
        }
        // Only a program gets plain bytes. Hadoop's own classes print them.
        "SequenceFileInputFormat" => Framing::Sequence { is_hex: !has_program },
        "SequenceFileAsTextInputFormat" => Framing::Sequence { is_hex: true },
        "AutoInputFormat" => Framing::Detected,
        _ => {
            return Err(format!(
                "the input format {class} is not supported: `run --help` lists those that are"
            ));
        }
    })
}

/// Parses the value of `--inputreader`.
fn elements(reader: &str, given: &mut Properties) -> Result<Framing, String> {
    let invalid = || "--inputreader takes StreamXmlRecordReader,begin=TEXT,end=TEXT".to_string();
    let mut words = reader.split(',');
    if !matches!(words.next().map(simple_name), Some("StreamXmlRecord" | "StreamXmlRecordReader")) {
        return Err(invalid());
    }
    let mut begin = given.text("stream.recordreader.begin").unwrap_or_default();
    let mut end = given.text("stream.recordreader.end").unwrap_or_default();
    for word in words {
        match word.split_once('=') {
            Some(("begin", text)) => begin = text.into(),
            Some(("end", text)) => end = text.into(),
            Some(("maxrec" | "lookahead", _) | ("slowmatch", "false")) => given.ignore(word),
            _ => return Err(invalid()),
        }
    }
    if begin.is_empty() || end.is_empty() {
        return Err(invalid());
    }
    Ok(Framing::Elements { begin: begin.into(), end: end.into() })
}

fn codec(given: &mut Properties) -> Result<Option<Codec>, String> {
    if !given.switch("mapreduce.output.fileoutputformat.compress", false)? {
        return Ok(None);
    }
    let class = given.text("mapreduce.output.fileoutputformat.compress.codec");
    class.map_or(Ok(Codec::Deflate), |class| Codec::of_class(class.trim())).map(Some)
}

fn packing(codec: Option<Codec>, given: &mut Properties) -> Result<Packing, String> {
    const TYPE: &str = "mapreduce.output.fileoutputformat.compress.type";
    let Some(codec) = codec else { return Ok(Packing::Plain) };
    match given.text(TYPE).map(|it| it.trim().to_ascii_uppercase()).as_deref() {
        Some("NONE") => Ok(Packing::Plain),
        None | Some("RECORD") => Ok(Packing::Records(codec)),
        Some("BLOCK") => Ok(Packing::Blocks(codec)),
        Some(_) => Err(format!("{TYPE} is NONE, RECORD or BLOCK")),
    }
}
