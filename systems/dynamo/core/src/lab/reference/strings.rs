//! Strings and bitmaps.

use super::state::{Arguments, Database, Form, Value, show, show_all, show_flag};

pub const FORMS: &[Form] = &[
    ("get K", |db, it| db.string(it.key)),
    ("set K N", set),
    ("set K N ex 9999|setex K 9999 N|psetex K 9999999 N", |db, it| {
        set(db, it);
        db.expiring.insert(it.key.into());
        show("OK")
    }),
    ("set K N nx", |db, it| if db.has(it.key) { show("") } else { set(db, it) }),
    ("set K N xx", |db, it| if db.has(it.key) { set(db, it) } else { show("") }),
    ("set K N keepttl", |db, it| change(db, it, it.number.to_string()).and(show("OK"))),
    ("setnx K N", |db, it| show_flag(!db.has(it.key) && set(db, it).is_some())),
    ("getset K N|set K N get", |db, it| {
        let old = db.string(it.key);
        set(db, it).and(old)
    }),
    ("getdel K|getex K pxat 1", |db, it| {
        let old = db.string(it.key);
        db.values.remove(it.key);
        old
    }),
    ("getex K persist", |db, it| {
        db.expiring.remove(it.key);
        db.string(it.key)
    }),
    ("incr K", |db, it| add(db, it, 1)),
    ("decr K", |db, it| add(db, it, -1)),
    ("incrby K N", |db, it| add(db, it, it.number)),
    ("incrbyfloat K N", |db, it| add_float(db, it, it.number)),
    ("decrby K N", |db, it| add(db, it, -it.number)),
    ("mget K L", |db, it| show_all([it.key, it.other].map(|it| db.string(it).unwrap_or_default()))),
    ("mset K N L 9", set_both),
    ("msetnx K N L 9", |db, it| {
        show_flag(!db.has(it.key) && !db.has(it.other) && set_both(db, it).is_some())
    }),
    ("bitop or L K K", |db, it| db.store(it.other, Value::String(db.string(it.key)?))),
    ("setrange K 0 N", |db, it| {
        let rest = String::from_iter(db.string(it.key)?.chars().skip(1));
        show(change(db, it, format!("{}{rest}", it.number))?.len())
    }),
    ("append K N", |db, it| {
        show(change(db, it, format!("{}{}", db.string(it.key)?, it.number))?.len())
    }),
    ("setbit K 7 1|bitfield K set u1 7 1", |db, it| {
        let mut bytes = db.string(it.key)?.into_bytes();
        bytes.resize(bytes.len().max(1), 0);
        let old = bytes[0] & 1;
        bytes[0] |= 1;
        change(db, it, String::from_utf8(bytes).ok()?).and(show(old))
    }),
];

fn set(db: &mut Database, it: &Arguments<'_>) -> Option<String> {
    db.store(it.key, Value::String(it.number.to_string())).and(show("OK"))
}

fn set_both(db: &mut Database, it: &Arguments<'_>) -> Option<String> {
    set(db, it);
    set(db, &Arguments { key: it.other, number: 9, ..*it })
}

/// Replaces a value, keeps its expiry, and replies with the new value.
fn change(db: &mut Database, it: &Arguments<'_>, text: String) -> Option<String> {
    db.values.insert(it.key.into(), Value::String(text.clone()));
    Some(text)
}

fn add(db: &mut Database, it: &Arguments<'_>, amount: i64) -> Option<String> {
    let old = db.string(it.key)?;
    if old.len() > 1 && old.starts_with('0') {
        return None;
    }
    add_float(db, it, amount)
}

/// Adds to a number that may have leading zeros.
fn add_float(db: &mut Database, it: &Arguments<'_>, amount: i64) -> Option<String> {
    let old: i64 = if db.has(it.key) { db.string(it.key)?.parse().ok()? } else { 0 };
    change(db, it, (old + amount).to_string())
}
