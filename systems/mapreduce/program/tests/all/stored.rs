//! What is kept in files: the sample of a log, and the stories. Also the parsers on random input.

use std::fs;

use model::Random;

use crate::cluster::Site;
use crate::support::{Folder, result, source};

fn serve_sample(version: &str) -> Site {
    Site::new(1, |data| {
        fs::create_dir_all(data.join("n0/scratch/of-a-user")).unwrap();
        for file in
            fs::read_dir(source(&format!("tests/samples/{version}"))).unwrap().map(Result::unwrap)
        {
            let is_shared = file.file_name() == "cluster.json";
            let folder = if is_shared { data.into() } else { data.join("n0") };
            fs::copy(file.path(), folder.join(file.file_name())).unwrap();
        }
    })
}

/// The checkpoint of the sample has a worker, and its log has the removal of a second one.
#[test]
fn the_sample_of_format_2_keeps_its_workers() {
    let site = serve_sample("v2");
    let mut members = site.folder.command(&format!("members|{}", site.cluster.peer_endpoint(0)));
    let workers = result(&mut members)["workers"].take();
    assert_eq!(Vec::from_iter(workers.as_array().unwrap().iter().map(|it| &it["name"])), ["kept"]);
}

#[test]
fn a_node_serves_the_kept_log() {
    let site = serve_sample("v1");
    let jobs = String::from_utf8(site.command("jobs").output().unwrap().stdout).unwrap();
    let rows =
        jobs.lines().skip(1).take(3).map(|row| Vec::from_iter(row.split_whitespace()).join(" "));
    let expected =
        ["1 succeeded 2/2 1/1 counted", "2 failed 0/1 0/1 broken", "3 killed 0/1 0/1 slow"];
    assert_eq!(Vec::from_iter(rows), expected);
    assert_eq!(result(&mut site.command("follow|1"))["counters"]["sample"]["lines"], 4);
    // The last job had not begun. Its plan and its split are read now, but its input is gone.
    let error = String::from_utf8(site.command("follow|5").output().unwrap().stderr).unwrap();
    assert!(error.contains("input: /tmp/synod-sample/in, bytes 0 to 8"), "{error}");
    assert!(site.cluster.node_data(0).join("scratch/of-a-user").exists());
}

#[test]
fn the_stories_have_their_recorded_effects() {
    for (name, end) in [("backup", "job 1 succeeded [a=2 b=1]#1"), ("both-commit", "violation:")] {
        let output = Folder::new().command(&format!("story|mapreduce/{name}")).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert!(
            fs::read_to_string(source(&format!("../stories/{name}.story"))).unwrap().contains(end)
        );
    }
}

#[test]
fn no_input_makes_a_parser_panic() {
    let pieces = [
        "-k",
        "1",
        "4294967295",
        "0",
        ",",
        ".",
        "n",
        "r",
        " ",
        "\t",
        "\n",
        "\r",
        "{",
        "}",
        "'",
        "é",
        "\u{feff}",
        "\0",
        "\x01",
        "\n-D\nio.sort.mb=",
        "\n-reducer\n",
        "reporter:counter:",
        "-",
        ":",
        "-ls ",
        "<configuration>",
    ];
    let mut random = Random::new(1);
    for _ in 0..2000 {
        let pick = |_| pieces[random.below(pieces.len() as u64) as usize];
        let text = String::from_iter((0..12).map(pick));
        synod_mapreduce::fuzzing::decode(text.as_bytes());
        synod_mapreduce::fuzzing::decode(format!("-k1{text}").as_bytes());
    }
}
