//! Jobs with the options, codecs and formats that published jobs use.

use std::path::Path;

use anyhow::Result;

use crate::install;
use crate::process::{Run, command};

/// Writes the inputs. Hadoop does not fix the order of the values of a key, so no result depends on
/// that, not even by rounding.
const INPUTS: &str = r"
    printf '\357\273\277pear,3,x\r\napple,10,y\n\nfig\t7\tz\rné,-2,\nlast' > lines
    seq 40000 | sed 's/$/\tand a value that is the same in all lines/' > long
    printf 'one\ntwo\n\nthree\n\n\nfour' > paragraphs
    printf '<all>\n<page id=1>a\nb</page> between <page>c</page>\n</all>\n' > pages
    printf 'a,2,x\nb,1,y\nc,3\n' > table
    mkdir -p tree/deep lib; cp table tree; cp lines tree/deep; echo shipped > lib/word
    bzip2 -c lines > two.BZ2; bzip2 -c table >> two.BZ2
    tar czf lib.tgz lib; python3 -m zipfile -c lib.zip lib
    for value in 3 -7 12 3; do
        for name in LongValueSum LongValueMax LongValueMin StringValueMax StringValueMin \
            UniqValueCount ValueHistogram; do printf '%s:%s\t%s\n' $name $name:x $value; done
        printf 'DoubleValueSum:%s\t%s\n' small 6.103515625e-5 large ${value}e9 plain $value.25
    done > numbers
    echo '<configuration><property><name>mapred.reduce.tasks</name><value>2</value></property>
        </configuration>' > job.xml
";

/// The jobs, with `|` between their words. `@` is Hadoop's package.
const JOBS: &[&str] = &[
    "-D|mapreduce.map.memory.mb=2048|-D|mapreduce.job.queuename=default|\
     -D|mapreduce.map.output.compress=true|-D|mapreduce.partition.keycomparator.options=-r|\
     -D|mapreduce.output.textoutputformat.separator=|-input|lines|-mapper|cat",
    "-conf|job.xml|-input|two.BZ2|-mapper|cat",
    "-archives|lib.tgz#t,lib.zip#z|-files|lib/word#w|-input|table|\
     -mapper|cat - t/lib/word z/lib/word w",
    "-input|numbers|-mapper|cat|-reducer|aggregate|-numReduceTasks|2",
    "-input|lines|-mapper|cat|-partitioner|@mapred.lib.KeyFieldBasedPartitioner|-numReduceTasks|3",
    "-input|long|-numReduceTasks|3",
    "-D|stream.map.input.ignoreKey=false|-D|stream.map.input.field.separator=:|\
     -D|mapreduce.job.maps=7|-input|lines,two.BZ2|-mapper|cat",
    "-D|key.value.separator.in.input.line=,|-inputformat|KeyValueTextInputFormat|-input|lines|\
     -mapper|@mapred.lib.IdentityMapper|-reducer|cat",
    "-D|mapreduce.input.lineinputformat.linespermap=2|-inputformat|@mapred.lib.NLineInputFormat|\
     -input|lines|-mapper|xargs|-reducer|NONE",
    "-inputformat|@mapred.lib.CombineTextInputFormat|-input|table,lines|-mapper|sort|-reducer|NONE",
    "-D|mapreduce.job.maps=1|-D|textinputformat.record.delimiter=\n\n|\
     -D|stream.map.input.ignoreKey=false|-input|paragraphs|-mapper|cat|-reducer|NONE",
    "-inputreader|StreamXmlRecordReader,begin=<page,end=</page>|-input|pages|-mapper|cat",
    "-D|mapreduce.input.fileinputformat.input.dir.nonrecursive.ignore.subdirs=true|-input|tree|\
     -mapper|cat",
    "-D|mapred.data.field.separator=,|-D|map.output.key.value.fields.spec=1,0:2-|\
     -D|reduce.output.key.value.fields.spec=2,1:0-|-D|mapred.output.key.class=@io.Text|\
     -input|table|-mapper|@mapred.lib.FieldSelectionMapReduce|\
     -reducer|@mapred.lib.FieldSelectionMapReduce",
    "-D|stream.reduce.output=keyonlytext|-input|lines|-mapper|cat|-reducer|cat",
    "-D|stream.map.output=keyonlytext|-input|lines|-mapper|cat|-reducer|cat",
    "-io|keyonlytext|-inputformat|KeyValueTextInputFormat|-input|lines|-mapper|cat|-reducer|cat",
    "-D|mapreduce.fileoutputcommitter.marksuccessfuljobs=false|-lazyOutput|-input|table|\
     -mapper|cat|-numReduceTasks|9",
];

/// The codecs that Hadoop has without native libraries, each with a packing of sequence files.
const CODECS: [(&str, &str); 6] = [
    ("Default", "RECORD"),
    ("Gzip", "BLOCK"),
    ("BZip2", "BLOCK"),
    ("Snappy", "BLOCK"),
    ("Lz4", "RECORD"),
    ("Default", "NONE"),
];

/// A job whose output cannot be compared as bytes, and the options of one that reads that.
pub struct RoundTrip {
    pub writer: String,
    pub reader: &'static str,
}

/// Writes the inputs, and returns the jobs.
pub fn prepare(folder: &Path) -> Result<Vec<String>> {
    install::debian("bzip2", "bzip2")?;
    command("sh", "-ec").arg(INPUTS).current_dir(folder).read()?;
    Ok(JOBS.iter().map(|job| job.replace('@', "org.apache.hadoop.")).collect())
}

/// Returns a job for each codec and each container.
pub fn round_trips() -> Vec<RoundTrip> {
    let mut trips = Vec::new();
    for (codec, packing) in CODECS {
        // Compressing each of many records is slow.
        let input = if packing == "RECORD" { "table" } else { "long" };
        let writer = format!(
            "-D|mapred.output.compress=true|-D|mapred.output.compression.type={packing}|\
             -D|mapred.output.compression.codec=org.apache.hadoop.io.compress.{codec}Codec|\
             -mapper|cat|-reducer|cat"
        );
        trips.push(RoundTrip {
            writer: format!(
                "{writer}|-input|{input}|-outputformat|\
                 org.apache.hadoop.mapred.SequenceFileOutputFormat"
            ),
            reader: "-inputformat|SequenceFileAsTextInputFormat|-mapper|cat",
        });
        let parts = if packing == "NONE" { "table|-numReduceTasks|5" } else { "long" };
        trips.push(RoundTrip { writer: format!("{writer}|-input|{parts}"), reader: "-mapper|cat" });
    }
    trips
}
