//! Histories, charts, galleries and logs for ShiViz.

use std::collections::BTreeMap;

use crate::runs;
use crate::xml::{Element, read};
use draw::{Bar, Figure, Options, Palette, Series, Shape};
use model::Random;
use simulator::trace::{Causality, EventKind};

fn elements(svg: &str) -> Vec<Element> {
    read(svg).unwrap_or_else(|fault| panic!("not well-formed: {fault}"))
}

fn random_bars(random: &mut Random) -> Vec<Bar> {
    let count = random.below(30);
    let bar = |random: &mut Random| {
        let start = random.below(100);
        let end = (!random.chance(1, 5)).then(|| start + 1 + random.below(20));
        Bar {
            process: format!("client <{}>", random.below(4)),
            start,
            end,
            text: "read → 1 & \"2\"".to_string(),
            conflict: random.chance(1, 4),
            note: "</svg>".to_string(),
        }
    };
    (0..count).map(|_| bar(random)).collect()
}

/// Returns the left, right and top end of a bar.
fn outline(path: &str) -> (f64, f64, f64) {
    let parts: Vec<f64> = path
        .split(['M', 'H', 'V', 'Z', ' '])
        .filter(|part| !part.is_empty())
        .map(|part| part.parse().expect("a path holds numbers"))
        .collect();
    let across = [parts[0], parts[2]];
    (across[0].min(across[1]), across[0].max(across[1]), parts[1])
}

#[test]
fn bars_have_the_order_of_calls_and_returns_and_never_overlap() {
    let mut random = Random::new(11);
    for _ in 0..100 {
        let bars = random_bars(&mut random);
        let elements = elements(&draw::history("a <history>", &bars, &Options::default()));
        let drawn: Vec<(&Element, (f64, f64, f64))> = elements
            .iter()
            .filter(|e| e.has_class("bar") && e.get("d").contains('H'))
            .filter(|e| !elements[e.parent.unwrap_or(0)].get("data-operation").is_empty())
            .map(|e| (e, outline(e.get("d"))))
            .collect();
        assert_eq!(drawn.len(), bars.len());
        for (a, (element, (left, right, top))) in bars.iter().zip(&drawn) {
            assert_eq!(element.has_class("conflict"), a.conflict);
            assert_eq!(element.has_class("open"), a.end.is_none());
            for (b, (_, (other_left, other_right, other_top))) in bars.iter().zip(&drawn) {
                if let Some(end) = a.end {
                    assert_eq!(end < b.start, right < other_left, "{a:?} {b:?}");
                }
                assert_eq!(a.start < b.start, left < other_left);
                let is_same = std::ptr::eq(a, b);
                if top == other_top && !is_same {
                    assert_eq!(a.process, b.process);
                    assert!(right <= other_left || other_right <= left, "{a:?} {b:?}");
                }
            }
        }
    }
}

#[test]
fn charts_show_every_point_in_its_place() {
    let points: Vec<(f64, f64)> = (1..=9).map(|n| (f64::from(n), f64::from(n * n))).collect();
    let measured = Series {
        name: "measured & <true>".to_string(),
        shape: Shape::Points,
        group: 0,
        points: points.iter().copied().chain([(f64::NAN, 1.0), (2.0, f64::INFINITY)]).collect(),
    };
    let formula = Series { name: "n²".into(), shape: Shape::Line, points, ..measured.clone() };
    let series = [formula, measured];
    let elements =
        elements(&draw::chart("costs <&>", "n", "messages", &series, &Options::default()));
    let drawn_points: Vec<(f64, f64)> = elements
        .iter()
        .filter(|e| e.has_class("point"))
        .filter(|e| elements[e.parent.unwrap_or(0)].get("data-series") == "1")
        .map(|e| e.get("transform").trim_start_matches("translate(").trim_end_matches(')'))
        .map(|point| point.split_once(' ').expect("two numbers"))
        .map(|(x, y)| (x.parse().expect("a number"), y.parse().expect("a number")))
        .collect();
    assert_eq!(drawn_points.len(), 9);
    let line = elements.iter().find(|e| e.has_class("stroke0") && e.get("d").contains('L'));
    let corners: Vec<String> = drawn_points.iter().map(|(x, y)| format!("{x} {y}")).collect();
    assert_eq!(line.expect("The formula is drawn.").get("d"), format!("M{}", corners.join("L")));
    // Both axes are linear.
    let zero = drawn_points[0].1 + (drawn_points[0].1 - drawn_points[1].1) / 3.0;
    for (n, (x, y)) in (1..).zip(&drawn_points) {
        let n = f64::from(n);
        assert!(
            (x - drawn_points[0].0 - (n - 1.0) * (drawn_points[1].0 - drawn_points[0].0)).abs()
                < 0.5
        );
        assert!(((zero - y) - n * n * (zero - drawn_points[0].1)).abs() < 5.0, "{n}");
    }
}

#[test]
fn charts_of_few_or_extreme_points_are_valid() {
    let one = |points: &[(f64, f64)]| Series {
        name: String::new(),
        shape: Shape::Line,
        group: 7,
        points: points.to_vec(),
    };
    for points in [
        &[][..],
        &[(0.0, 0.0)],
        &[(f64::NAN, f64::NAN)],
        &[(1.0, 1e-9), (2.0, 3e-9)],
        &[(-3.0, -1e300), (5.0, 1e300)],
        &[(1.0, 123_456_789_012.0)],
    ] {
        let svg = draw::chart("", "", "", &[one(points)], &Options::default());
        elements(&svg);
        assert!(!svg.contains("NaN") && !svg.contains("inf"), "{points:?}");
        assert!(svg.len() < 20_000, "{points:?}");
    }
}

#[test]
fn a_gallery_contains_all_its_pictures() {
    let options = Options { palette: Palette::Print, ..Options::default() };
    let picture = draw::history("h", &random_bars(&mut Random::new(2)), &options);
    let pictures = [("one </figure>".to_string(), picture.clone()), ("two".to_string(), picture)];
    let gallery = draw::gallery("a <title>", &pictures, &options);
    assert_eq!(gallery.matches("<svg ").count(), 2);
    assert_eq!(gallery.matches("</figure>").count(), 2);
    assert!(!gallery.contains("<script") && !gallery.contains("<title>a <title>"));
}

#[test]
fn a_page_has_every_operation_of_a_history_and_fetches_nothing() {
    let mut random = Random::new(5);
    for _ in 0..20 {
        let bars = random_bars(&mut random);
        let verdict = "</script><b>invalid</b>";
        let page = draw::history_page("a <history>", verdict, &bars, &Options::default());
        for fetch in ["http:", "https:", " src=", "@import", "url(", "import(", "fetch(", "@{"] {
            assert!(!page.contains(fetch), "{fetch}");
        }
        assert_eq!(page.matches("</script").count(), 2, "the texts end no element");
        assert!(!page.contains("<b>invalid"));
        let begin = page.split_once("id=\"data\">").expect("The page has data.").1;
        let json = begin.split_once("</script>").expect("The script element ends.").0;
        let data: serde_json::Value = serde_json::from_str(json).expect("The data is JSON.");
        for (number, bar) in bars.iter().enumerate() {
            let text = |list: &str, column: &str| {
                let index = data[column][number].as_u64().expect("an index") as usize;
                data[list][index].as_str().expect("a text").to_string()
            };
            assert_eq!(text("processes", "process"), bar.process);
            assert_eq!(text("texts", "text"), bar.text);
            assert_eq!(data["start"][number], bar.start);
            assert_eq!(data["end"][number], bar.end.map_or(-1, |end| end as i64));
            assert_eq!(data["conflict"][number], u8::from(bar.conflict));
        }
    }
}

#[test]
fn a_grid_has_an_index_of_its_groups() {
    let options = Options::default();
    let picture = draw::small_chart("<costs>", "n", &[], &options);
    let figure = Figure { title: "a <title>".into(), note: "a </note>".into(), picture };
    let groups =
        [("mutex".to_string(), vec![figure.clone(); 3]), ("commit".to_string(), vec![figure])];
    let page = draw::grid("Costs", &groups, &options);
    assert_eq!(page.matches("<svg ").count(), 4);
    assert_eq!(page.matches("</figure>").count(), 4);
    for (name, figures) in &groups {
        let (link, section) = (format!("href=\"#{name}\""), format!("<section id=\"{name}\">"));
        let (index, content) = page.split_once("</nav>").expect("The index comes first.");
        assert!(index.contains(&link) && content.contains(&section));
        let part = content.split_once(&section).expect("The group has a section.").1;
        let part = part.split_once("</section>").expect("The section ends.").0;
        assert_eq!(part.matches("<figure>").count(), figures.len());
    }
    assert!(!page.contains("<title>a ") && !page.contains("</note>"));
}

#[test]
fn a_run_without_internal_events_has_all_messages_and_outputs() {
    for trace in [runs::small(), runs::long(3, 4, 900), runs::hostile()] {
        let short = draw::without_internal(&trace);
        let is_internal =
            |kind| matches!(kind, EventKind::Flush | EventKind::Sync | EventKind::ToSelf);
        // Only an event that nothing before it can have caused remains.
        let remaining = short.events.iter().filter(|event| is_internal(event.kind)).count();
        assert!(remaining <= trace.nodes, "{remaining}");
        assert_eq!(short.messages(), trace.messages());
        let outputs = |trace: &simulator::trace::Trace| -> usize {
            trace.events.iter().map(|event| event.indications.len()).sum()
        };
        assert_eq!(outputs(&short), outputs(&trace));
        let last = |trace: &simulator::trace::Trace| {
            let mut terms = BTreeMap::new();
            for event in &trace.events {
                terms.extend(event.node.zip(event.epoch));
            }
            terms
        };
        assert_eq!(last(&short), last(&trace));
        // Messages still arrive after they were sent.
        let order = Causality::of(&short);
        for (index, event) in short.events.iter().enumerate() {
            if let EventKind::Deliver { message, .. } = event.kind {
                let sent = trace.events.iter().flat_map(|event| &event.sends);
                let is_sent = sent.into_iter().any(|sending| sending.message == message);
                assert_eq!(order.sent_by(index).is_some(), is_sent, "message {message}");
            }
        }
    }
}

/// Parses a line of a log into its host, vector clock and text.
fn line(text: &str) -> (String, BTreeMap<String, u32>, String) {
    let (host, rest) = text.split_once(" {").expect("The host comes first.");
    let (clock, rest) = rest.split_once("} ").expect("The vector clock ends.");
    let clock = serde_json::from_str(&format!("{{{clock}}}")).expect("A vector clock is JSON.");
    (host.to_string(), clock, rest.split_once(' ').expect("The time follows.").1.to_string())
}

#[test]
fn vector_clocks_for_shiviz_agree_with_causality() {
    for trace in [runs::small(), runs::long(3, 4, 300), runs::hostile()] {
        let log = draw::shiviz(&trace);
        let mut lines = log.lines();
        assert_eq!(
            lines.next(),
            Some(r"(?<host>\S+) (?<clock>\{[^}]*\}) (?<time>\S+) (?<event>.*)")
        );
        assert_eq!(lines.next(), Some(""));
        let read: Vec<_> = lines.map(line).collect();
        assert_eq!(read.len(), trace.events.len());
        let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
        for (host, clock, words) in &read {
            let count = counts.entry(host).or_default();
            *count += 1;
            assert_eq!(clock.get(host), Some(&*count), "a host counts its own events from 1");
            assert!(!words.is_empty());
        }
        let order = Causality::of(&trace);
        let is_at_node = |event: usize| {
            let event = &trace.events[event];
            event.node.is_some() && !matches!(event.kind, EventKind::Lost { .. })
        };
        for (a, (host, clock, _)) in read.iter().enumerate() {
            for (b, (_, other, _)) in read.iter().enumerate() {
                if a != b && is_at_node(a) && is_at_node(b) {
                    let knows = other.get(host).is_some_and(|known| *known >= clock[host]);
                    assert_eq!(knows, order.precedes(a, b), "{a} {b}");
                }
            }
        }
    }
}
