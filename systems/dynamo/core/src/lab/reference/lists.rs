//! Lists.

use super::state::{Arguments, Database, Form, Value, pop_first, show, show_all};
use End::{Left, Right};

pub const FORMS: &[Form] = &[
    ("lrange K 0 -1", |db, it| show_all(db.list(it.key)?.iter())),
    ("rpush K M N", |db, it| {
        push(db, it.key, it.member, Right)?;
        push(db, it.key, &it.number.to_string(), Right)
    }),
    ("lpush K M", |db, it| push(db, it.key, it.member, Left)),
    ("lpushx K M", |db, it| push_existing(db, it, Left)),
    ("rpushx K M", |db, it| push_existing(db, it, Right)),
    ("lpop K", |db, it| pop(db, it.key, 1, Left)),
    ("rpop K N", |db, it| pop(db, it.key, it.number, Right)),
    ("blpop K L 1|blmpop 1 2 K L left", |db, it| pop_first(it, |key| pop(db, key, 1, Left))),
    ("brpop K L 1", |db, it| pop_first(it, |key| pop(db, key, 1, Right))),
    ("lmpop 2 K L right count N", |db, it| pop_first(it, |key| pop(db, key, it.number, Right))),
    ("lmove K L left right|blmove K L left right 1", |db, it| transfer(db, it, Left, Right)),
    ("rpoplpush K L|brpoplpush K L 1", |db, it| transfer(db, it, Right, Left)),
    ("lset K 1 M", |db, it| {
        *db.list(it.key)?.get_mut(1)? = it.member.into();
        show("OK")
    }),
    ("ltrim K 0 N", |db, it| {
        db.list(it.key)?.truncate(it.number as usize + 1);
        show("OK")
    }),
    ("ltrim K N -1", |db, it| pop(db, it.key, it.number, Left).and(show("OK"))),
    ("linsert K before M N", |db, it| insert(db, it, 0)),
    ("linsert K after M N", |db, it| insert(db, it, 1)),
    ("lrem K 0 M", |db, it| {
        let list = db.list(it.key)?;
        let length = list.len();
        list.retain(|element| element != it.member);
        show(length - list.len())
    }),
    ("lrem K -1 M", |db, it| {
        let list = db.list(it.key)?;
        let last = list.iter().rposition(|element| element == it.member);
        show(last.and_then(|index| list.remove(index)).iter().len())
    }),
    ("sort K alpha store L", |db, it| {
        let mut elements = match db.values.get(it.key).cloned() {
            Some(Value::Set(members)) => members.into_iter().collect(),
            Some(Value::SortedSet(scores)) => scores.into_keys().collect(),
            _ => db.list(it.key)?.clone(),
        };
        elements.make_contiguous().sort();
        db.store(it.other, Value::List(elements))
    }),
];

#[derive(Clone, Copy)]
enum End {
    Left,
    Right,
}

fn push(db: &mut Database, key: &str, element: &str, end: End) -> Option<String> {
    let list = db.list(key)?;
    match end {
        Left => list.push_front(element.into()),
        Right => list.push_back(element.into()),
    }
    show(list.len())
}

fn push_existing(db: &mut Database, it: &Arguments<'_>, end: End) -> Option<String> {
    if db.has(it.key) { push(db, it.key, it.member, end) } else { show(0) }
}

fn pop(db: &mut Database, key: &str, count: i64, end: End) -> Option<String> {
    let list = db.list(key)?;
    show_all((0..count).filter_map(|_| match end {
        Left => list.pop_front(),
        Right => list.pop_back(),
    }))
}

fn transfer(db: &mut Database, it: &Arguments<'_>, from: End, to: End) -> Option<String> {
    let element = pop(db, it.key, 1, from)?;
    if !element.is_empty() {
        push(db, it.other, &element, to)?;
    }
    Some(element)
}

fn insert(db: &mut Database, it: &Arguments<'_>, offset: usize) -> Option<String> {
    let list = db.list(it.key)?;
    let Some(pivot) = list.iter().position(|element| element == it.member) else {
        return show(if list.is_empty() { 0 } else { -1 });
    };
    list.insert(pivot + offset, it.number.to_string());
    show(list.len())
}
