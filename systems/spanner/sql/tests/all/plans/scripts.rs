//! Runs the scripts in `tests/plans/` on a [`Shop`]. `SYNOD_BLESS=1` updates them.
//!
//! A paragraph has optional comments, one statement, and its outcome: the plan, the result, and the
//! rows that the map has returned. A statement without a plan only prepares the following ones.

use spanner_sql::Limits;

use super::{SeqCst, Shop};

const SCRIPTS: [&str; 9] =
    ["access", "joins", "subqueries", "views", "pages", "changes", "inverted", "skew", "shortcuts"];

/// A longer result is shown as a checksum.
const MAX_SHOWN_ROWS: usize = 4;

#[test]
fn statements_have_the_plans_and_reads_of_their_scripts() {
    let mut wrong = Vec::new();
    for name in SCRIPTS {
        let path = format!("{}/tests/plans/{name}.txt", env!("CARGO_MANIFEST_DIR"));
        let script = std::fs::read_to_string(&path).unwrap();
        let mut shop = Shop::open(Limits::default());
        let mut paragraphs = Vec::new();
        for paragraph in script.trim_end().split("\n\n") {
            let end = paragraph.find(";\n").map_or(paragraph.len(), |end| end + 1);
            let statement = &paragraph[..end];
            let actual = format!("{statement}{}", outcome(&mut shop, statement));
            if actual != paragraph {
                wrong.push(format!("{name}.txt expects\n{paragraph}\nand gets\n{actual}"));
            }
            paragraphs.push(actual);
        }
        if std::env::var_os("SYNOD_BLESS").is_some_and(|value| value == "1") {
            std::fs::write(&path, paragraphs.join("\n\n") + "\n").unwrap();
            wrong.clear();
        }
    }
    assert!(wrong.is_empty(), "{}\n\nSYNOD_BLESS=1 updates the scripts.", wrong.join("\n\n"));
}

fn outcome(shop: &mut Shop, statement: &str) -> String {
    let plan = shop.run(&format!("explain (verbose, costs off) {statement}"));
    shop.map.calls.store(0, SeqCst);
    shop.map.rows.store(0, SeqCst);
    let output = shop.run(statement);
    if plan.starts_with("ERROR") {
        let code = statement.lines().find(|line| !line.starts_with("--")).unwrap_or_default();
        let is_setup =
            ["create ", "alter ", "analyze", "set "].iter().any(|it| code.starts_with(it));
        assert!(is_setup && !output.contains("ERROR"), "{statement}: {plan}, {output}");
        return String::new();
    }
    let rows = Vec::from_iter(output.lines());
    let result = match rows.len() {
        0 => "no rows".into(),
        1..=MAX_SHOWN_ROWS => rows.join(", "),
        count => format!("{count} rows with CRC {:08x}", crc32c::crc32c(output.as_bytes())),
    };
    let reads = shop.map.rows.load(SeqCst);
    let calls = shop.map.calls.load(SeqCst);
    format!("\n{plan}\nresult: {result}\nrows read: {reads}, calls: {calls}")
}
