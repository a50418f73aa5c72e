//! The parts of values that no statement reaches alone: styles, enums and stored formats.

use std::sync::Arc;

use spanner_values::stored::{decode_row, encode_key, encode_row};
use spanner_values::{
    Deparser, Enumeration, Environment, Error, Expr, LabelPlace, MAX_JSON_DEPTH, Names, Result,
    Styles, Type, Value, Zone, cast, code,
};

/// Each line has a setting, its value, a type, an input, and the output of PostgreSQL 15 in the
/// zone of Los Angeles. The setting `binary` stands for the binary format, in hexadecimal.
const FORMATS: &str = include_str!("../../formats.txt");

const MOOD_OID: u32 = 16_384;
const MOOD: Type = Type::Enum(MOOD_OID);

/// A catalog with one enum.
struct Moods(Enumeration);

impl Names for Moods {
    fn find(&self, _: Type, name: &str) -> Result<u32> {
        Err(Error::unsupported(name))
    }

    fn name(&self, _: Type, _: u32) -> Option<String> {
        None
    }

    fn enumeration(&self, oid: u32) -> Option<&Enumeration> {
        (oid == MOOD_OID).then_some(&self.0)
    }
}

fn environment(moods: &Enumeration) -> Environment {
    Environment {
        zone: Zone::find("America/Los_Angeles").unwrap(),
        transaction_start: 0,
        names: Arc::new(Moods(moods.clone())),
        styles: Styles::default(),
    }
}

fn plain() -> Environment {
    environment(&Enumeration::new("mood".into()))
}

fn key(value: &Value) -> Vec<u8> {
    let mut key = Vec::new();
    encode_key(value, &mut key);
    key
}

#[test]
fn formats_are_those_of_postgresql() {
    for line in FORMATS.lines() {
        let [name, setting, ty, input, output] = line.split('|').collect::<Vec<_>>()[..] else {
            panic!("{line} lacks a field.")
        };
        let ty = Type::from_name(ty).unwrap();
        let mut environment = plain();
        if name == "binary" {
            let bytes = Type::Bytea.parse(&format!("\\x{output}"), &environment).unwrap();
            let value = ty.parse_binary(bytes.bytes(), &environment).unwrap();
            assert_eq!(ty.output(&value, &environment), input);
            let mut field = Vec::new();
            ty.write_field(&value, true, &environment, &mut field);
            assert_eq!(&field[4..], bytes.bytes(), "{line}");
            continue;
        }
        environment.styles.set(name, setting).unwrap();
        assert_eq!(environment.styles.show(name).unwrap(), setting);
        let value = ty.parse(input, &environment).unwrap();
        assert_eq!(ty.output(&value, &environment), output, "{line}");
        if name != "extra_float_digits" {
            assert!(ty.parse(output, &environment).unwrap().is_identical(&value), "{line}");
        }
    }
}

#[test]
fn a_stored_expression_does_not_depend_on_the_styles() {
    let mut environment = plain();
    environment.styles.set("DateStyle", "German").unwrap();
    let date = Expr::Constant(Type::Date.parse("01.02.2003", &environment).unwrap(), Type::Date);
    let text = Deparser { environment: &environment, columns: &[] }.text(&date);
    assert_eq!(text, "'2003-02-01'::date");
    assert!(environment.styles.set("DateStyle", "ISO, SQL").is_err());
}

#[test]
fn a_cast_is_styled_if_the_styles_change_its_result() {
    let mut other = plain();
    other.styles.set("DateStyle", "German").unwrap();
    other.styles.set("IntervalStyle", "sql_standard").unwrap();
    other.styles.set("bytea_output", "escape").unwrap();
    other.styles.set("extra_float_digits", "0").unwrap();
    for (name, text) in [
        ("date", "01/02/2003"),
        ("_timestamp", "{01/02/2003}"),
        ("interval", "-1 day 2 hours"),
        ("time", "01:02"),
        ("bytea", "a"),
        ("float8", "0.30000000000000004"),
        ("numeric", "0.30000000000000004"),
    ] {
        let ty = Type::from_name(name).unwrap();
        let value = ty.parse(text, &plain()).unwrap();
        for (value, from, to) in [(value, ty, Type::Text), (text.into(), Type::Text, ty)] {
            let differs =
                cast(&value, from, to, &plain()).ok() != cast(&value, from, to, &other).ok();
            let test = Expr::IsNull(Expr::Cast(from, to, Expr::Column(0).into()).into());
            assert_eq!(test.has_styled_cast(), differs, "{from} to {to}");
        }
    }
}

#[test]
fn an_enum_keeps_its_values_when_labels_are_added_and_renamed() {
    let mut moods = Enumeration::new("mood".into());
    moods.add("sad", LabelPlace::Last).unwrap();
    moods.add("happy", LabelPlace::Last).unwrap();
    let array = MOOD.array().unwrap();
    let stored = array.parse("{happy,sad}", &environment(&moods)).unwrap();
    for number in 0..300 {
        let first = moods.labels().next().unwrap().to_string();
        moods.add(&format!("first {number}"), LabelPlace::Before(&first)).unwrap();
        moods.add(&format!("after {number}"), LabelPlace::After("sad")).unwrap();
        moods.add(&format!("before {number}"), LabelPlace::Before("happy")).unwrap();
        moods.add(&format!("last {number}"), LabelPlace::Last).unwrap();
    }
    moods.rename("sad", "blue").unwrap();
    assert!(moods.values().map(|it| key(&it)).is_sorted_by(|a, b| a < b));

    let environment = environment(&moods);
    let text = cast(&stored, array, Type::Text, &environment).unwrap();
    assert_eq!(text.text(), "{happy,blue}");
    assert_eq!(array.format_in(-1, &environment), "mood[]");
    assert_eq!(MOOD.parse("sad", &environment).unwrap_err().code, code::INVALID_TEXT);
    assert_eq!(moods.add("blue", LabelPlace::Last).unwrap_err().code, code::DUPLICATE_OBJECT);
}

#[test]
fn rows_keep_their_stored_formats() {
    let document = Type::Jsonb.parse(r#"{"a": [null, true, "b", 1.5]}"#, &plain()).unwrap();
    let samples: [(Value, &[u8]); 2] = [
        ("a".into(), b"\x01\x05\x02a"),
        (document, b"\x02\x0e\x20\x06\x02\x02a\x05\x08\x01\x04\x01\x02\x02b\x03\x02\x02\x0f"),
    ];
    for (value, bytes) in samples {
        let mut row = [Value::Null];
        decode_row(bytes, |_| true, &mut row).unwrap();
        assert!(row[0].is_identical(&value));
        assert_eq!(encode_row(&row), bytes);
    }
}

#[test]
fn the_depth_of_a_document_is_bounded() {
    let nested = |depth: usize| "[".repeat(depth) + &"]".repeat(depth);
    for ty in [Type::Json, Type::Jsonb] {
        let deepest = ty.parse(&nested(MAX_JSON_DEPTH), &plain()).unwrap();
        let mut row = [Value::Null];
        decode_row(&encode_row(&[deepest]), |_| true, &mut row).unwrap();
        assert_eq!(ty.output(&row[0], &plain()), nested(MAX_JSON_DEPTH));
        let error = ty.parse(&nested(MAX_JSON_DEPTH + 1), &plain()).unwrap_err();
        assert_eq!(error.code, code::TOO_COMPLEX);
    }
}
