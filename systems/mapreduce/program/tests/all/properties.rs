//! Hadoop's properties and built-in classes.

use crate::support::Folder;

#[test]
fn a_setting_without_an_effect_is_noted_once() {
    let folder = Folder::new();
    folder.write("in", "b\na\n");
    let names = [
        "mapreduce.map.memory.mb",
        "mapreduce.reduce.java.opts",
        "mapreduce.job.queuename",
        "mapred.job.priority",
        "mapreduce.map.output.compress.codec",
        "mapreduce.job.reduce.slowstart.completedmaps",
        "yarn.app.mapreduce.am.resource.mb",
        "dfs.blocksize",
        "mapreduce.partition.keycomparator.options",
    ];
    let properties = names.map(|name| format!("-D|{name}=-r")).join("|");
    let words = format!(
        "run|-input|in|-output|out|-mapper|cat|{properties}|{properties}|-libjars|a.jar|-D|mine=1"
    );
    let output = folder.command(&words).output().unwrap();
    let notices = String::from_utf8(output.stderr).unwrap();
    for name in names.iter().chain(&["-libjars"]) {
        assert_eq!(notices.matches(&format!("{name} has no effect")).count(), 1, "{notices}");
    }
    assert!(!notices.contains("mine"), "{notices}");
    assert_eq!(folder.read("out"), "a\t\nb\t\n");
}

#[test]
fn aggregate_has_the_same_results_with_one_map_and_with_many() {
    let folder = Folder::new();
    let values = |key: &str, values: &str| {
        String::from_iter(values.split(' ').map(|value| format!("{key}\t{value}\n")))
    };
    let input = [
        values("LongValueSum:sum:a", "1 +2 -7"),
        values("LongValueMax:max", "-3 -10"),
        values("longvaluemin:min", "3 10"),
        values("DoubleValueSum:double", "0.5 1e7 1.5f"),
        values("StringValueMax:last", "b ab"),
        values("StringValueMin:first", "b ab"),
        values("UniqValueCount:distinct", "x y x"),
        values("ValueHistogram:histogram", "x y\t4 x y\t2"),
    ];
    folder.write("in", input.concat());
    for maps in [1, 12] {
        assert_eq!(
            folder.output(&format!(
                "-input|in|-mapper|cat|-reducer|aggregate|-D|mapred.map.tasks={maps}"
            )),
            "double\t1.0000002E7\nmax\t-3\nsum:a\t-4\nlast\tb\nfirst\tab\ndistinct\t2\n\
             histogram\t2\t2\t6\t6\t4.0\t2.0\nmin\t3\n"
        );
    }
    for (line, reason) in [("LongValueSum:a\tx", "needs a number"), ("a\t1", "LongValueSum:NAME")] {
        folder.write("in", line);
        let error = folder.fail(1, "-input|in|-output|out|-mapper|cat|-reducer|aggregate");
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn fields_are_selected_without_a_program() {
    let folder = Folder::new();
    folder.write("in", "a,2,x\nb,1,y\n");
    let class = "org.apache.hadoop.mapred.lib.FieldSelectionMapReduce";
    let output = folder.output(&format!(
        "-input|in|-mapper|{class}|-reducer|{class}|-D|mapred.data.field.separator=,|\
         -D|map.output.key.value.fields.spec=1:2,0|-D|reduce.output.key.value.fields.spec=2:0-"
    ));
    assert_eq!(output, "b\t1,y,b\na\t2,x,a\n");
}

#[test]
fn variables_come_from_files_and_for_each_stage() {
    let folder = Folder::new();
    folder.write("in", "\n");
    folder.write(
        "job.xml",
        "\u{feff}<?xml version=\"1.0\"?>\r\n<configuration>\r\n<!-- Ours. -->\r\n\
         <property><name>my.first</name><value>a&amp;b</value></property>\r\n\
         <property><name>my.second</name><value>file</value></property></configuration>",
    );
    let job = folder.run(
        "-input|in|-output|out|-conf|job.xml|-D|my.second=flag|\
         -D|mapreduce.map.env=A=1,B=${A}2:$UNSET_VARIABLE|-D|mapred.child.env=A=3|\
         -D|mapreduce.reduce.env.B=4,5|-mapper|sh -c 'echo $my_first $my_second $A $B'|\
         -reducer|sh -c 'cat; echo $A $B ${mapred_input_dir##*/}'",
    );
    assert_eq!(folder.read("out"), "a&b flag 1 12:\t\n3 4,5 in\t\n");
    assert_eq!(job["counters"]["Map-Reduce Framework"]["Reduce input groups"], 1);
}

#[test]
fn a_job_without_reduces_ignores_what_only_reduces_need() {
    let folder = Folder::new();
    folder.write("in", "b\na\n");
    let job = "-input|in|-mapper|cat|-reducer|NONE|-numReduceTasks|2|-combiner|false|\
               -partitioner|fields|-D|mapreduce.partition.keypartitioner.options=-k1,1";
    assert_eq!(folder.output(job), "b\t\na\t\n");
}

#[test]
fn a_value_can_refer_to_other_properties() {
    let folder = Folder::new();
    folder.write("in", "a\n");
    let job = "-input|in|-mapper|sh -c 'echo $path'|-D|path=${base}/${mapred.job.name}/${other}|\
               -D|mapreduce.job.name=n|-D|mapreduce.output.textoutputformat.separator=${mark}";
    assert_eq!(folder.output(&format!("{job}|-D|base=/${{mark}}|-D|mark=+")), "/+/n/${other}+\n");
    let error = folder.fail(2, &format!("{job}|-output|out|-D|base=${{mark}}|-D|mark=${{base}}"));
    assert!(error.contains("cycle"), "{error}");
}

#[test]
fn a_setting_that_would_give_another_output_is_refused() {
    let folder = Folder::new();
    folder.write("in", "LongValueSum:a\t1\n");
    for (words, why) in [
        ("-partitioner|range|-D|total.order.partitioner.path=bounds", "not supported"),
        ("-reducer|org.apache.hadoop.mapred.lib.aggregate.ValueAggregatorCombiner", "Java class"),
    ] {
        let error = folder.fail(2, &format!("-input|in|-output|out|-mapper|cat|{words}"));
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn the_settings_in_the_help_of_hadoop_are_accepted() {
    let folder = Folder::new();
    folder.write("in", "x<a>1</a>");
    let job = "-input|in|-mapper|cat|-inputformat|org.apache.hadoop.streaming.StreamInputFormat|\
               -inputreader|StreamXmlRecord,begin=<a>,end=</a>|-D|dfs.data.dir=/tmp/dfs|\
               -D|stream.shipped.hadoopstreaming=my.jar";
    assert_eq!(folder.output(job), "<a>1</a>\t\n");
}

#[test]
fn plain_bytes_are_hexadecimal_unless_a_program_reads_them() {
    let folder = Folder::new();
    let classes = b"\x19org.apache.hadoop.io.Text\x22org.apache.hadoop.io.BytesWritable";
    let record = b"\0\0\0\x08\0\0\0\x02\x01k\0\0\0\x02AB";
    folder.write("in", [&b"SEQ\x06"[..], classes, &[0; 22], record].concat());
    let job = "-input|in|-inputformat|SequenceFileInputFormat|-numReduceTasks|0";
    assert_eq!(folder.output(job), "k\t41 42\n");
    assert_eq!(folder.output(&format!("{job}|-mapper|cat")), "k\tAB\n");
}

#[test]
fn a_final_property_holds_against_later_files_but_not_against_a_flag() {
    let folder = Folder::new();
    folder.write("in", "\n");
    let property = |name: &str, value: &str, more: &str| {
        format!("<property><name>{name}</name><value>{value}</value>{more}</property>")
    };
    let file =
        |properties: &[String]| format!("<configuration>{}</configuration>", properties.concat());
    let last = "<final>true</final>";
    folder.write(
        "site.xml",
        file(&[
            property("a", "site", last),
            property("a", "again", ""),
            property("b", "site", "<final>false</final>"),
            "<property name='c' value='site' final='true'/>".into(),
            property("d", "", last),
            property("e", "site", last),
            property("mapred.job.name", "site", last),
        ]),
    );
    let names = ["a", "b", "c", "d", "e", "mapreduce.job.name"];
    folder.write("job.xml", file(&names.map(|name| property(name, "job", ""))));
    let job = "-input|in|-conf|site.xml|-conf|job.xml|-D|e=flag|\
               -mapper|sh -c 'echo $a,$b,$c,$d,$e,$mapred_job_name'";
    assert_eq!(folder.output(job), "site,job,site,,flag,site\t\n");
}

#[test]
fn a_value_can_refer_to_the_environment() {
    let folder = Folder::new();
    folder.write("in", "\n");
    let mut job = folder.command(
        "run|-input|in|-output|out|-mapper|sh -c 'echo $a'|\
         -D|a=${env.SET},${env.UNSET},${env.UNSET-1},${env.EMPTY-2},${env.EMPTY:-3},${env.SET:-4}",
    );
    crate::support::result(job.env("SET", "set").env("EMPTY", "").env_remove("UNSET"));
    assert_eq!(folder.read("out"), "set,${env.UNSET},1,,3,set\t\n");
}
