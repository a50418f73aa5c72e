//! Compares this project's checker with stateright, on the same systems and the same machine.
//!
//! `beside [--rounds COUNT] [POINT...]` explores each point with one and with two threads. The
//! checkers take turns, and each exploration has its own process. The program prints a table and
//! one line of JSON.

mod measure;
mod paxos;
mod point;
mod table;
mod two_phase;

use measure::{ALONE, Cost};
use point::{POINTS, Point, Tool};
use table::Row;

/// The numbers of threads for both checkers. The machine of docs/performance.md has two cores.
const THREADS: [usize; 2] = [1, 2];

/// The default number of rounds, which is enough for a median.
const ROUNDS: usize = 3;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        [ALONE, name, tool, threads] => run_child(name, tool, threads),
        ["--rounds", count, ref names @ ..] => compare(parse_number(count), &points(names)),
        ref names => compare(ROUNDS, &points(names)),
    }
}

fn run_child(name: &str, tool: &str, threads: &str) {
    let tool = Tool::ALL.into_iter().find(|known| known.name() == tool);
    let tool = tool.unwrap_or_else(|| exit_with_error("The tools are synod and stateright."));
    let cost = measure::measure_here(points(&[name])[0], tool, parse_number(threads));
    println!("{}", serde_json::to_string(&cost).expect("Numbers can be written as JSON."));
}

fn compare(rounds: usize, points: &[&'static Point]) {
    let load = measure::load();
    let mut rows = Vec::new();
    for &point in points {
        for threads in THREADS {
            let mut costs: [Vec<Cost>; 2] = Default::default();
            for _ in 0..rounds {
                for (tool, costs) in Tool::ALL.into_iter().zip(&mut costs) {
                    let cost = measure::measure_in_child(point, tool, threads);
                    let (name, tool) = (point.name, tool.name());
                    eprintln!("{name}, {threads} threads, {tool}: {cost:?}");
                    costs.push(cost);
                }
            }
            let [ours, theirs] = costs;
            rows.push(Row::new(point.name, threads, &ours, &theirs));
        }
    }
    table::print(&rows, rounds, [&load, &measure::load()]);
}

fn points(names: &[&str]) -> Vec<&'static Point> {
    let known: &'static [Point] = &POINTS;
    if names.is_empty() {
        return known.iter().collect();
    }
    let all: Vec<&str> = known.iter().map(|point| point.name).collect();
    let find = |name: &&str| {
        let point = known.iter().find(|point| point.name == *name);
        point.unwrap_or_else(|| {
            exit_with_error(&format!("{name} is not known: choose one of {all:?}."))
        })
    };
    names.iter().map(find).collect()
}

fn parse_number(word: &str) -> usize {
    let number = word.parse().ok().filter(|&number| number > 0);
    number.unwrap_or_else(|| exit_with_error(&format!("{word} is not a number above 0.")))
}

fn exit_with_error(why: &str) -> ! {
    eprintln!("{why}");
    std::process::exit(2)
}
