//! The properties of the fuzz targets for scripts and users, on inputs from a seed.

use model::Random;
use synod_dynamo::fuzzing::{check_libraries, check_rules};

/// Checks a property on inputs of up to a dozen random pieces each.
fn check_joined(pieces: &[&[u8]], separator: &[u8], property: fn(&[u8])) {
    let mut random = Random::new(1);
    for _ in 0..300 {
        let count = 1 + random.below(12);
        let chosen = (0..count).map(|_| pieces[random.below(pieces.len() as u64) as usize]);
        property(&Vec::from_iter(chosen).join(separator));
    }
}

#[test]
fn the_libraries_of_scripts_take_any_bytes() {
    let pieces =
        b"[ ] { } \" \"a\": , 1 -1e9 null \\ud83d \n \n i3 c0 s ! > ( ) % * #!lua \x81 \x92 \xa1 \
        \xc0 \xcb \xd3 \xdb \xdd \xff \0";
    check_joined(&Vec::from_iter(pieces.split(|byte| *byte == b' ')), b"", check_libraries);
}

#[test]
fn a_user_has_the_same_rights_after_it_was_stored() {
    let rules = b"1 on off nopass >a <a #0 reset ~* ~a %R~* %W~* %R~a %~ ~ &* &a & resetkeys \
        resetchannels +@all -@all +@read -@fast +get -get +client -client|kill +client|list \
        +select|a +select| +get|| -select + (";
    check_joined(&Vec::from_iter(rules.split(|byte| *byte == b' ')), b" ", check_rules);
}
