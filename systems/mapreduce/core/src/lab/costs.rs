//! The costs of a job with M maps and R reduces (Dean and Ghemawat 2004, §3.1 and §3.5).

use exhibit::Lab;
use exhibit::theory::{Measure, scripted_run};
use model::NodeId;

use super::node::Node;

/// The number of reduces.
const REDUCES: u8 = 3;

/// Measures a job without backups, in which each worker has one split.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    let maps = nodes - 1;
    let lab = Lab::<Node>::new(nodes).with(&format!("backups=false maps={maps} reduces={REDUCES}"));
    // A worker asks for a task once its start is durable. All do so before the first map ends.
    let starts: String = NodeId::first(nodes).skip(1).map(|it| format!("sync {it}\n")).collect();
    let trace = scripted_run(&lab.into(), &format!("request n0 submit\n{starts}settle\n"));
    let words = trace.events.iter().flat_map(|it| &it.sends).flat_map(|it| it.text.split(' '));
    let starts_task =
        |word: &&str| word.starts_with("start:j1.map") || word.starts_with("start:j1.reduce");
    let (m, r) = (maps as f64, f64::from(REDUCES));
    vec![
        Measure::exact(
            nodes,
            "scheduling decisions",
            "M = n-1, R = 3; the maps and reduces that the master starts, without backups",
            words.filter(starts_task).count() as f64,
            ("M + R", m + r),
        ),
        Measure::exact(
            nodes,
            "partitions that cross the network",
            "M = n-1, R = 3; each worker runs one map, so a reduce finds one on its own disk",
            trace.messages_called("Fetched") as f64,
            ("MR - R", m * r - r),
        ),
        Measure::exact(
            nodes,
            "files written to GFS",
            "M = n-1, R = 3; the outputs of maps stay on the workers' disks",
            trace.messages_called("Write") as f64,
            ("R", r),
        ),
    ]
}
