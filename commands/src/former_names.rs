//! The former names in JSON. They are read in plans and saved failures, and printed beside the
//! current ones.

use crate::json::Json;

/// Pairs of a current and a former name.
type Renamed = &'static [(&'static str, &'static str)];

/// Returns the renamed fields of an object. Its `owner` is the field that holds it or, for a whole
/// document, the name that its command gives it.
fn renamed_fields(owner: &str) -> Renamed {
    match owner {
        "plan" => &[("conditions", "climate"), ("byzantine", "traitors")],
        "conditions" => &[("crash_loses_in_flight", "orphans")],
        "Crash" => &[("point", "fuse")],
        "failure" | "first_failure" => &[("check_every", "judge_every")],
        "variant" => &[("parameters", "knobs")],
        "explanation" => &[("last_good_event", "well")],
        "outcome" => &[("fault_counts", "tally"), ("marks", "seen")],
        "fault_counts" => &[
            ("crashes_during_wakes", "crashes_at_work"),
            ("partition_losses", "cuts"),
            ("blocked", "clogs"),
            ("stalled_syncs", "stalls"),
            ("clock_rates", "skews"),
            ("packet_fault_periods", "storms"),
            ("lost_in_crashes", "orphans"),
            ("clocks_forward", "leaps"),
            ("byzantine_nodes", "traitors"),
            ("clocks_back", "set_back"),
            ("frames_lost_by_disks", "frames_forgotten"),
        ],
        "events" => &[("kind", "what"), ("indications", "tells"), ("timers", "alarms")],
        "check" => &[("queued", "waiting")],
        "stats" => &[
            ("expanded", "left"),
            ("revisited", "repeated"),
            ("interned", "met"),
            ("expanding", "leaving"),
            ("merging", "gathering"),
            ("liveness", "living"),
        ],
        "run" => &[("requests", "asked"), ("indications", "told")],
        "chaos" => &[
            ("broken_connections", "resets"),
            ("requests", "asked"),
            ("indefinite", "unanswered"),
            ("longest_write_outage", "longest_pause"),
            ("recovery", "recovered_in"),
            ("unsupported", "not_done"),
        ],
        "minority" | "majority" => &[("requests", "asked"), ("served", "answered")],
        "reads" | "writes" => &[("max", "most")],
        "list" => &[("commands", "verbs"), ("parameters", "knobs")],
        "verify" => &[("trivial_note", "unjudged")],
        _ => &[],
    }
}

/// The renamed kinds of faults.
const RENAMED_FAULTS: Renamed = &[
    ("DamageLog", "Rot"),
    ("LoseFrames", "Forget"),
    ("Partition", "Cut"),
    ("Block", "Clog"),
    ("StallDisk", "Stall"),
    ("ClockRate", "Skew"),
    ("Omission", "Omit"),
    ("ClockForward", "Leap"),
    ("ClockBack", "Back"),
    ("PacketFaults", "Storm"),
];

/// Returns the current name of a field of an object with this owner.
pub fn current_field<'n>(owner: &str, name: &'n str) -> &'n str {
    current(renamed_fields(owner), name)
}

/// Returns the current name of a variant of the enum with this name.
pub fn current_variant<'n>(of: &str, name: &'n str) -> &'n str {
    if of == "Fault" { current(RENAMED_FAULTS, name) } else { name }
}

fn current(renamed: Renamed, name: &str) -> &str {
    renamed.iter().find(|(_, former)| *former == name).map_or(name, |(current, _)| current)
}

/// Adds a copy of each renamed field under its former name, at every depth.
pub fn add_former_fields(owner: &str, json: &mut Json) {
    match json {
        Json::Array(items) => items.iter_mut().for_each(|item| add_former_fields(owner, item)),
        Json::Object(fields) => {
            fields.iter_mut().for_each(|(name, value)| add_former_fields(name, value));
            for (current, former) in renamed_fields(owner) {
                let found = fields.iter().find(|(name, _)| name == current);
                fields.extend(found.map(|(_, value)| (former.to_string(), value.clone())));
            }
        }
        Json::Scalar(_) => {}
    }
}
