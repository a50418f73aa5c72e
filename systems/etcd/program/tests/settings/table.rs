//! Every row of the table of etcd's flags, as a flag, as a variable and as a key in both languages.

use serde_json::Value;

use super::{Report, check, check_file, check_flags, folder, synod};

fn print(arguments: &[&str]) -> String {
    let output = synod(folder().path(), &[]).args(arguments).output().expect("It starts.");
    String::from_utf8(output.stdout).expect("The output is text.")
}

fn rows(verdict: &str) -> Vec<Value> {
    let table = print(&["config", "flags", "--json"]);
    let rows = table.lines().map(|line| serde_json::from_str::<Value>(line).expect("It is JSON."));
    let rows: Vec<Value> = rows.filter(|row| row["verdict"] == verdict).collect();
    assert!(rows.len() > 10, "The table has flags that are {verdict}.");
    rows
}

fn text<'r>(row: &'r Value, field: &str) -> &'r str {
    row[field].as_str().expect("The row has the field.")
}

/// Returns a value of the row's type that is not its default.
fn example(row: &Value) -> &'static str {
    match text(row, "value") {
        "boolean" => "true",
        "integer" => "7",
        "duration" => "1m30s",
        _ => "x",
    }
}

/// Checks the rows in each source. Returns each report with the field that names a row there.
fn in_all_sources(
    rows: &[&Value],
    value: fn(&Value) -> &'static str,
) -> [(Report, &'static str); 4] {
    let written = |before: &str, between: &str, after: &str| -> Vec<String> {
        let write = |row| format!("{before}{}{between}{}{after}", text(row, "flag"), value(row));
        rows.iter().copied().map(write).collect()
    };
    let flags = written("--", "=", "");
    let variables: Vec<_> = rows.iter().map(|row| (text(row, "variable"), value(row))).collect();
    [
        (check_flags(&flags.iter().map(String::as_str).collect::<Vec<_>>()), "flag"),
        (check(None, &[], &variables), "variable"),
        (check_file(&written("", " = '", "'\n").concat()), "flag"),
        (check_file(&written("", ": ", "\n").concat()), "flag"),
    ]
}

#[test]
fn the_page_of_flags_is_current() {
    let page = include_str!("../../../../../docs/systems/etcd/flags.md");
    assert!(
        page == print(&["config", "flags"]).replace("synod-etcd ", "synod "),
        "Run: synod config flags > docs/systems/etcd/flags.md"
    );
}

#[test]
fn serve_has_exactly_the_flags_that_the_table_calls_supported() {
    let help = print(&["serve", "-help"]);
    let is_in_help = |row: &Value| {
        let name = row["same_as"].as_str().unwrap_or(text(row, "flag"));
        help.lines().any(|line| line.trim().split([' ', '[']).next() == Some(&format!("--{name}")))
    };
    for row in rows("supported").iter().filter(|row| row["flag"] != "debug") {
        assert!(is_in_help(row), "{row}");
    }
    for row in rows("ignored").iter().chain(&rows("refused")) {
        assert!(!is_in_help(row), "{row}");
    }
}

/// A control character is the one value that every supported flag refuses.
#[test]
fn every_source_reaches_every_supported_flag() {
    for row in rows("supported").iter().filter(|row| row["flag"] != "config-file") {
        for (report, field) in in_all_sources(&[row], |_| "a\tb") {
            report.assert_refuses(text(row, field));
            report.assert_refuses("control character");
        }
    }
}

#[test]
fn every_ignored_flag_gets_a_warning_with_its_reason() {
    let rows = rows("ignored");
    let (old, current): (Vec<&Value>, _) = rows.iter().partition(|row| row["same_as"].is_string());
    let (first, second) = old.iter().partition(|row| !text(row, "flag").contains("catch-up"));
    for rows in [current, first, second] {
        for (report, field) in in_all_sources(&rows, example) {
            for row in &rows {
                report.assert_warns(text(row, field));
                report.assert_warns(text(row, "reason"));
            }
        }
    }
}

#[test]
fn every_refused_flag_is_refused_with_its_reason_unless_it_is_off() {
    let rows = rows("refused");
    for row in rows.iter().filter(|row| row["flag"] != "enable-v2") {
        for (report, field) in in_all_sources(&[row], example) {
            report.assert_refuses(text(row, field));
            report.assert_refuses(text(row, "reason"));
        }
    }
    let current: Vec<&Value> = rows.iter().filter(|row| row["same_as"].is_null()).collect();
    for (report, field) in in_all_sources(&current, |_| "false") {
        current.iter().for_each(|row| report.assert_warns(text(row, field)));
    }
    check_flags(&["--enable-v2"]).assert_refuses("only the API v3");
    check_file("enable-v2: true").assert_warns("only the API v3");
}

#[test]
fn each_feature_gate_has_its_own_verdict() {
    let report = check_flags(&["--feature-gates=InitialCorruptCheck=true, SetMemberLocalAddr=f"]);
    report.assert_warns("InitialCorruptCheck in --feature-gates is ignored");
    let gates = ["--feature-gates=SetMemberLocalAddr=true", "--feature-gates=LeaseCheckpoint=true"];
    check_flags(&gates).assert_refuses("SetMemberLocalAddr in --feature-gates is refused");
    check_flags(&["--feature-gates=Magic=true"]).assert_refuses("has no gate Magic");
    check_flags(&["--feature-gates=LeaseCheckpoint"]).assert_refuses("LeaseCheckpoint=true");
}

#[test]
fn a_password_is_never_printed() {
    let flags = ["--discovery-password=hush1", "--discovery-password=hush2", "--join-user=a:hush3"];
    let report = check(None, &flags, &[("ETCD_PASSWORD", "hush4")]);
    report.assert_warns("--discovery-password is ignored");
    assert!(!report.0.to_string().contains("hush"), "{}", report.0);
}
