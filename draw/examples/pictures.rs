//! Writes examples of all pictures and pages into a folder:
//! `cargo run -p draw --example pictures -- FOLDER`.

#[path = "../tests/all/runs.rs"]
#[allow(dead_code, reason = "the tests use the rest")]
mod runs;

use std::fs;
use std::path::Path;

use draw::{Bar, Direction, Figure, Options, Palette, Series, Shape, Spacing, Theme};

fn main() -> std::io::Result<()> {
    let Some(folder) = std::env::args().nth(1) else {
        eprintln!("usage: pictures FOLDER");
        std::process::exit(2);
    };
    let folder = Path::new(&folder);
    fs::create_dir_all(folder)?;
    let write = |name: &str, text: String| fs::write(folder.join(name), text);
    let small = runs::small();
    let long = runs::long(7, 5, 100_000);
    let some = runs::long(7, 3, 400);
    let right = Options { direction: Direction::Right, ..Options::default() };
    let dark = Options { theme: Theme::Dark, palette: Palette::Print, ..Options::default() };
    let scale = Options { spacing: Spacing::Scale, ..Options::default() };
    write("small.svg", draw::svg(&small, &Options::default()))?;
    write("small-right.svg", draw::svg(&small, &right))?;
    write("small-dark.svg", draw::svg(&small, &dark))?;
    let both =
        Options { spacing: Spacing::Scale, direction: Direction::Right, ..Options::default() };
    write("scale-right.svg", draw::svg(&some, &both.window(0..50)))?;
    write("scale.svg", draw::svg(&some, &scale.window(0..60)))?;
    write("around.svg", draw::svg(&small, &Options::default().around(30)))?;
    write("small.html", draw::page(std::slice::from_ref(&small), &Options::default()))?;
    write("some.html", draw::page(std::slice::from_ref(&some), &Options::default()))?;
    write("long.html", draw::page(std::slice::from_ref(&long), &Options::default()))?;
    let mut other = some.clone();
    other.events[150].text = "Append [77]".to_string();
    other.events.truncate(380);
    write("pair.html", draw::page(&[some, other], &Options::default()))?;
    let many = runs::long(3, 12, 500);
    write("many.svg", draw::svg(&many, &Options::default().window(0..70)))?;
    write("many.html", draw::page(&[many], &Options::default()))?;
    write("hostile.svg", draw::svg(&runs::hostile(), &Options::default()))?;
    write("hostile.html", draw::page(&[runs::hostile()], &Options::default()))?;
    let empty =
        simulator::trace::Recorder::new(1).trace("empty", 2, simulator::trace::Clock::Steps);
    write("empty.html", draw::page(&[empty.clone(), empty], &Options::default()))?;
    write("none.html", draw::page(&[], &Options::default()))?;
    write("small.shiviz", draw::shiviz(&small))?;
    let history = draw::history("A register, not linearizable", &bars(), &Options::default());
    write("history.svg", history.clone())?;
    let charts = charts();
    let mut pictures = vec![("A stale read.".to_string(), history)];
    pictures.extend(charts.iter().map(|chart| ("Messages per run.".to_string(), chart.clone())));
    write("chart.svg", charts[0].clone())?;
    let verdict = "Client 7 read 0, although client 3 had written 1 before that.";
    let page = draw::history_page("history.edn", verdict, &many_bars(), &Options::default());
    write("history.html", page)?;
    write("grid.html", draw::grid("Measured costs and formulas", &groups(), &Options::default()))?;
    write("gallery.html", draw::gallery("Histories and charts", &pictures, &Options::default()))
}

fn bars() -> Vec<Bar> {
    let bar = |process: &str, start, end, text: &str, conflict| Bar {
        process: process.to_string(),
        start,
        end,
        text: text.to_string(),
        conflict,
        note: String::new(),
    };
    vec![
        bar("client 1", 0, Some(3), "write 1 → ok", false),
        bar("client 2", 1, Some(2), "read → 0", false),
        bar("client 3", 2, None, "write 2", false),
        bar("client 2", 4, Some(6), "read → 2", true),
        bar("client 1", 7, Some(9), "read → 1", true),
        bar("client 2", 8, Some(10), "write 3 → ok", false),
    ]
}

/// Returns thousands of operations, of which two are in conflict.
fn many_bars() -> Vec<Bar> {
    let mut bars = Vec::new();
    for number in 0..5_000u64 {
        let (client, at) = (number % 40, number * 10);
        let is_open = number % 97 == 5;
        let conflict = number == 3_003 || number == 3_047;
        let text = match number % 3 {
            0 => format!("write {number} returned ok"),
            _ => format!("read returned {}", number.saturating_sub(40)),
        };
        bars.push(Bar {
            process: format!("client {client}"),
            start: at,
            end: (!is_open).then(|| at + 40 + number * 7 % 300),
            text,
            conflict,
            note: format!("operation {number}"),
        });
    }
    bars
}

fn groups() -> Vec<(String, Vec<Figure>)> {
    let figure = |number: usize| {
        let points = |factor: f64| (3..=9).map(|n| (f64::from(n), factor * f64::from(n))).collect();
        let series = |name: &str, shape, group, factor| Series {
            name: name.to_string(),
            shape,
            group,
            points: points(factor),
        };
        let factor = number as f64;
        let all =
            [series("n-1", Shape::Line, 0, factor), series("measured", Shape::Points, 1, factor)];
        Figure {
            title: format!("protocol-{number}: messages until the decision"),
            note: "one proposer, no faults".to_string(),
            picture: draw::small_chart("messages", "n", &all, &Options::default()),
        }
    };
    let group = |name: &str, count| (name.to_string(), (1..=count).map(figure).collect());
    vec![group("mutex", 7), group("consensus", 5)]
}

fn charts() -> Vec<String> {
    let points = |f: &dyn Fn(f64) -> f64| (2..=12).map(|n| (n.into(), f(n.into()))).collect();
    let series = |name: &str, shape, group, f: &dyn Fn(f64) -> f64| Series {
        name: name.to_string(),
        shape,
        group,
        points: points(f),
    };
    let broadcast = [
        series("n(n - 1)", Shape::Line, 0, &|n| n * (n - 1.0)),
        series("reliable broadcast, measured", Shape::Points, 0, &|n| n * (n - 1.0)),
        series("4(n - 1)", Shape::Line, 1, &|n| 4.0 * (n - 1.0)),
        series("two-phase commit, measured", Shape::Points, 1, &|n| 4.0 * (n - 1.0)),
    ];
    vec![draw::chart(
        "Messages without faults",
        "nodes n",
        "messages",
        &broadcast,
        &Options::default(),
    )]
}
