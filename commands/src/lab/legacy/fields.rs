//! The former names of fields and faults in plans and saved failures.

/// Pairs of a current and a former name.
type Renamed = &'static [(&'static str, &'static str)];

/// Returns the renamed fields of an object. Its `owner` is the field that holds it or, for a whole
/// document, the name that its command gives it.
fn renamed_fields(owner: &str) -> Renamed {
    match owner {
        "plan" => &[("conditions", "climate"), ("byzantine", "traitors")],
        "conditions" => &[("crash_loses_in_flight", "orphans")],
        "Crash" => &[("point", "fuse")],
        "failure" => &[("check_every", "judge_every")],
        "variant" => &[("parameters", "knobs")],
        "explanation" => &[("last_good_event", "well")],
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
