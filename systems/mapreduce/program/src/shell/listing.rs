//! The commands that describe files.

use std::cmp::Reverse;
use std::io::{self, ErrorKind};

use commands::print::print_line;
use time::OffsetDateTime;
use time::macros::format_description;

use super::files::Attributes;
use super::session::{Item, Session};

const STICKY: u16 = 0o1000;

/// The sums over a tree.
#[derive(Default)]
struct Totals {
    directories: u64,
    files: u64,
    bytes: u64,
    replicated_bytes: u64,
}

pub fn ls(session: &Session) -> io::Result<()> {
    session.each(&or_current(session), |item| {
        if item.attributes.is_directory && !session.has("d") {
            return list_directory(session, item);
        }
        print_line(row(session, item, [0; 2]));
        Ok(())
    });
    Ok(())
}

pub fn du(session: &Session) -> io::Result<()> {
    session.each(&or_current(session), |item| {
        let is_summed = session.has("s") || !item.attributes.is_directory;
        for item in if is_summed { vec![item.clone()] } else { session.children(item)? } {
            let Totals { bytes, replicated_bytes, .. } = totals(session, &item)?;
            let [plain, replicated] = [bytes, replicated_bytes].map(|it| size(session, it));
            print_line(format_args!("{plain}  {replicated}  {}", item.shown));
        }
        Ok(())
    });
    Ok(())
}

pub fn count(session: &Session) -> io::Result<()> {
    session.each(&session.operands, |item| {
        let Totals { directories, files, bytes, .. } = totals(session, item)?;
        let bytes = size(session, bytes);
        print_line(format_args!("{directories:>12} {files:>12} {bytes:>18} {}", item.shown));
        Ok(())
    });
    Ok(())
}

pub fn stat(session: &Session) -> io::Result<()> {
    let (format, paths) = match &session.operands[..] {
        [format, paths @ ..] if format.contains('%') && !paths.is_empty() => (&**format, paths),
        paths => ("%y", paths),
    };
    session.each(paths, |Item { location, attributes: file, .. }| {
        let mut letters = format.chars();
        let mut line = String::new();
        while let Some(letter) = letters.next() {
            if letter != '%' {
                line.push(letter);
                continue;
            }
            line += &match letters.next() {
                Some('a') => format!("{:o}", file.permission),
                Some('A') => permission_letters(file.permission),
                Some('b') => file.length.to_string(),
                Some('F') if file.is_directory => "directory".into(),
                Some('F') => "regular file".into(),
                Some('g') => file.group.clone(),
                Some('n') => location.name().into(),
                Some('o') => file.block_size.to_string(),
                Some('r') => file.replication.to_string(),
                Some('u') => file.owner.clone(),
                Some('x' | 'X') => return Err(io::Error::other("%x and %X are not supported")),
                Some('y') => date(file),
                Some('Y') => file.modified.to_string(),
                other => String::from_iter(other),
            };
        }
        print_line(line);
        Ok(())
    });
    Ok(())
}

/// Answers by the exit code alone.
pub fn test(session: &Session) -> io::Result<()> {
    let [question] = &session.options[..] else {
        return Err(io::Error::other("it takes one of -d, -e, -f, -s and -z"));
    };
    let holds = |Item { attributes: file, .. }: &Item| match &**question {
        "d" => file.is_directory,
        "f" => !file.is_directory,
        "s" => file.length > 0,
        "z" => file.length == 0,
        _ => true,
    };
    let answer = match session.find(&session.operands[0], &session.default_fs) {
        Err(error) if error.kind() == ErrorKind::NotFound => false,
        items => items?.iter().all(holds),
    };
    session.has_failed.set(!answer);
    Ok(())
}

fn or_current(session: &Session) -> Vec<String> {
    if session.operands.is_empty() { vec![".".into()] } else { session.operands.clone() }
}

fn list_directory(session: &Session, directory: &Item) -> io::Result<()> {
    let mut items = session.children(directory)?;
    if session.has("t") {
        items.sort_by_key(|item| Reverse(item.attributes.modified));
    } else if session.has("S") {
        items.sort_by_key(|item| Reverse(item.attributes.length));
    }
    if session.has("r") {
        items.reverse();
    }
    if !items.is_empty() && !session.has("R") && !session.has("C") {
        print_line(format_args!("Found {} items", items.len()));
    }
    let widest = |width: fn(&Item) -> usize| items.iter().map(width).max().unwrap_or(0);
    let widths = [widest(|it| it.attributes.owner.len()), widest(|it| it.attributes.group.len())];
    for item in &items {
        print_line(row(session, item, widths));
        if session.has("R") && item.attributes.is_directory && !item.attributes.is_link {
            session.report(list_directory(session, item));
        }
    }
    Ok(())
}

fn row(session: &Session, item: &Item, [owners, groups]: [usize; 2]) -> String {
    let Item { shown, attributes: file, .. } = item;
    if session.has("C") {
        return shown.clone();
    }
    let (kind, replicas) =
        if file.is_directory { ('d', "-".into()) } else { ('-', file.replication.to_string()) };
    let acl = if file.has_acl { '+' } else { ' ' };
    let date = date(file);
    format!(
        "{kind}{}{acl}{replicas:>3} {:<owners$} {:<groups$} {:>10} {} {shown}",
        permission_letters(file.permission),
        file.owner,
        file.group,
        size(session, file.length),
        date.rsplit_once(':').unwrap_or_default().0,
    )
}

fn totals(session: &Session, item: &Item) -> io::Result<Totals> {
    let mut totals = Totals::default();
    session.walk(item, &mut |Item { attributes: file, .. }| {
        totals.directories += u64::from(file.is_directory);
        totals.files += u64::from(!file.is_directory);
        totals.bytes += file.length;
        totals.replicated_bytes += file.length * u64::from(file.replication);
        Ok(())
    })?;
    Ok(totals)
}

fn permission_letters(permission: u16) -> String {
    let letter =
        |(bit, letter): (usize, char)| if permission & (0o400 >> bit) != 0 { letter } else { '-' };
    let mut letters = String::from_iter("rwxrwxrwx".chars().enumerate().map(letter));
    if permission & STICKY != 0 {
        let last = if letters.pop() == Some('x') { 't' } else { 'T' };
        letters.push(last);
    }
    letters
}

fn size(session: &Session, bytes: u64) -> String {
    let power = bytes.max(1).ilog(1024);
    if power == 0 || !session.has("h") {
        return bytes.to_string();
    }
    let (unit, letter) = (1024_u64.pow(power), b"KMGTPE"[power as usize - 1] as char);
    let decimals = usize::from(!bytes.is_multiple_of(unit));
    format!("{:.decimals$} {letter}", bytes as f64 / unit as f64)
}

/// Returns the time of modification in UTC.
fn date(file: &Attributes) -> String {
    let time = OffsetDateTime::from_unix_timestamp((file.modified / 1000) as i64);
    let format = format_description!("[year]-[month]-[day] [hour]:[minute]:[second]");
    time.unwrap_or(OffsetDateTime::UNIX_EPOCH).format(format).unwrap_or_default()
}
