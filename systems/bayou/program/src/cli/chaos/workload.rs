//! Writes that conflict, and that use what is hard to undo.

use model::Random;

/// Tables with every kind of key, a cascade, generated columns, and triggers that skip their
/// successors.
pub const SCHEMA: &str = "
    CREATE TABLE receipts (number INTEGER);
    CREATE TABLE rooms (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, seats REAL);
    CREATE TABLE meetings (
        room REFERENCES rooms ON DELETE CASCADE ON UPDATE CASCADE, hour, rowid,
        ends AS (hour + 1) STORED, UNIQUE (room, hour) ON CONFLICT ROLLBACK);
    CREATE TABLE tags (tag TEXT COLLATE NOCASE, kind, uses, PRIMARY KEY (tag, kind)) WITHOUT ROWID;
    CREATE TABLE audit (event);
    CREATE TRIGGER audit_rooms AFTER DELETE ON rooms BEGIN
        INSERT INTO audit VALUES (old.name); SELECT RAISE(IGNORE);
    END;
    INSERT INTO rooms (name) VALUES ('a'), ('b'), ('c')";

/// Returns a statement whose effect depends on the writes before it.
pub fn draw(random: &mut Random) -> String {
    let (name, n) = (["a", "b", "c", "A", "B"][random.below(5) as usize], random.below(6));
    match random.below(40) {
        0..=4 => format!(
            "DELETE FROM rooms WHERE name = '{name}';
             INSERT INTO rooms (name, seats) VALUES ('{name}', {n})"
        ),
        5..=7 => format!("INSERT OR IGNORE INTO rooms (name) VALUES ('{name}')"),
        8..=10 => format!("UPDATE OR IGNORE rooms SET id = id + {n} WHERE name = '{name}'"),
        11..=12 => format!("DELETE FROM rooms WHERE name = '{name}'"),
        13..=20 => format!("INSERT INTO meetings SELECT id, {n}, x'00ff' FROM rooms LIMIT 1"),
        21..=23 => format!("UPDATE OR IGNORE meetings SET hour = (hour + {n}) % 7"),
        24..=29 => format!(
            "INSERT INTO tags VALUES ('{name}', {n} % 2, 1)
             ON CONFLICT DO UPDATE SET uses = uses * 2 % 101, tag = excluded.tag"
        ),
        30..=32 => format!("UPDATE OR REPLACE tags SET kind = 1 - kind WHERE tag = '{name}'"),
        33 => "DELETE FROM tags".into(),
        34 => "DELETE FROM audit".into(),
        35..=37 => "INSERT INTO audit SELECT group_concat(name) FROM rooms".into(),
        38 => format!("ALTER TABLE tags ADD COLUMN extra{n} DEFAULT {n}"),
        _ => format!("DROP INDEX IF EXISTS by_seats; CREATE INDEX by_seats ON rooms (seats + {n})"),
    }
    .replace("INTO tags VALUES", "INTO tags (tag, kind, uses) VALUES")
}
