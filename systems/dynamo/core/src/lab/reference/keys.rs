//! Commands for keys of any type.

use super::state::{Arguments, Database, Form, Value, show, show_flag};

pub const FORMS: &[Form] = &[
    ("exists K L", |db, it| show(u8::from(db.has(it.key)) + u8::from(db.has(it.other)))),
    ("del K|expireat K 1|pexpire K -1", |db, it| show_flag(db.values.remove(it.key).is_some())),
    ("del K L|unlink K L", |db, it| {
        show([it.key, it.other].into_iter().filter_map(|key| db.values.remove(key)).count())
    }),
    ("expire K 9999|pexpireat K 9999999999", |db, it| {
        db.expiring.insert(it.key.into());
        show_flag(db.has(it.key))
    }),
    ("expire K 9999 nx", |db, it| show_flag(db.has(it.key) && db.expiring.insert(it.key.into()))),
    ("persist K", |db, it| show_flag(db.expiring.remove(it.key))),
    ("rename K L", |db, it| rename(db, it.key, it.other).and(show("OK"))),
    ("renamenx K L", |db, it| {
        if db.has(it.key) && db.has(it.other) {
            return show(0);
        }
        rename(db, it.key, it.other)
    }),
    ("move K 1", |db, it| {
        let target = format!("1:{}", it.key);
        show_flag(!db.has(&target) && rename(db, it.key, &target).is_some())
    }),
    ("copy K L", |db, it| copy_if(!db.has(it.other), db, it)),
    ("copy K L replace", |db, it| copy_if(true, db, it)),
    ("restore K 0 P", |db, it| if db.has(it.key) { None } else { restore(db, it) }),
    ("restore K 0 P replace", restore),
    // The payload is a string, which is no piece of a collection.
    ("dynamo.extend K 0 P", |db, it| if db.has(it.key) { None } else { show(0) }),
];

fn restore(db: &mut Database, it: &Arguments<'_>) -> Option<String> {
    db.store(it.key, Value::String("7".into())).and(show("OK"))
}

fn copy_if(is_allowed: bool, db: &mut Database, it: &Arguments<'_>) -> Option<String> {
    if it.key == it.other {
        return None;
    }
    show_flag(is_allowed && copy(db, it.key, it.other).is_some())
}

fn copy(db: &mut Database, from: &str, to: &str) -> Option<()> {
    let expires = db.expiring.contains(from);
    db.store(to, db.values.get(from)?.clone());
    if expires {
        db.expiring.insert(to.into());
    }
    Some(())
}

fn rename(db: &mut Database, from: &str, to: &str) -> Option<String> {
    copy(db, from, to)?;
    if from != to {
        db.values.remove(from);
    }
    show(1)
}
