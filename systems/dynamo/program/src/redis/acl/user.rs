//! A user, and its stored form. Only the hashes of its passwords are kept.

use std::fmt::Write;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use dynamo_types::commands::keyword;

use super::rights::Rights;

/// The name of the user of new connections.
pub const DEFAULT: &str = "default";

/// The version of the stored form: this word, the identity and the rules, with spaces between them.
const FORMAT: &str = "1";

const IDENTITY_DIGITS: usize = 16;
const HASH_DIGITS: usize = 64;

const NO_SUCH_PASSWORD: &str = "The password you are trying to remove from the user does not exist";

/// A user.
#[derive(Clone, Default)]
pub struct User {
    pub name: Bytes,
    /// It tells this user from a deleted one with the same name.
    pub identity: Bytes,
    pub is_on: bool,
    /// Whether it takes any password.
    pub is_open: bool,
    /// The SHA-256 of each password, in hexadecimal digits.
    pub hashes: Vec<Bytes>,
    pub rights: Rights,
}

impl User {
    /// Returns a user that can do nothing.
    pub fn new(name: Bytes) -> User {
        User { name, identity: random_digits(IDENTITY_DIGITS).into(), ..User::default() }
    }

    /// Returns the user `default` of a new cluster.
    pub fn usual() -> User {
        let stored = format!("{FORMAT} {DEFAULT} on nopass ~* &* +@all");
        User::decode(DEFAULT.into(), &stored.into())
    }

    /// Reads the stored form. A user of which this program does not understand all can do nothing.
    pub fn decode(name: Bytes, stored: &Bytes) -> User {
        let mut words = stored.split(|byte| *byte == b' ').map(|word| stored.slice_ref(word));
        let is_known = words.next().is_some_and(|format| format == FORMAT);
        let blank = User { name, identity: words.next().unwrap_or_default(), ..User::default() };
        let mut user = blank.clone();
        if is_known && words.all(|rule| user.apply(&rule).is_ok()) { user } else { blank }
    }

    pub fn encode(&self) -> Bytes {
        [vec![FORMAT.into(), self.identity.clone()], self.rules()].concat().join(&b' ').into()
    }

    /// Returns its line in `ACL LIST`.
    pub fn line(&self) -> Bytes {
        [vec!["user".into(), self.name.clone()], self.rules()].concat().join(&b' ').into()
    }

    /// Applies a rule of `ACL SETUSER`, or says what is wrong with it.
    pub fn apply(&mut self, rule: &Bytes) -> Result<(), &'static str> {
        const WORDS: [&str; 8] = [
            "on",
            "off",
            "nopass",
            "resetpass",
            "reset",
            "clearselectors",
            "sanitize-payload",
            "skip-sanitize-payload",
        ];
        match (keyword(rule, &WORDS), &rule[..]) {
            (word @ ("on" | "off"), _) => self.is_on = word == "on",
            (word @ ("nopass" | "resetpass"), _) => {
                self.is_open = word == "nopass";
                self.hashes.clear();
            }
            ("reset", _) => {
                let User { name, identity, .. } = std::mem::take(self);
                *self = User { name, identity, ..User::default() };
            }
            // It has no selectors, and every payload of `RESTORE` is checked.
            ("clearselectors" | "sanitize-payload" | "skip-sanitize-payload", _) | (_, []) => {}
            (_, [b'>', password @ ..]) => self.add_hash(hash(password)),
            (_, [b'<', password @ ..]) => self.remove_hash(&hash(password))?,
            (_, [b'#', ..]) => self.add_hash(parse_hash(rule.slice(1..))?),
            (_, [b'!', ..]) => self.remove_hash(&parse_hash(rule.slice(1..))?)?,
            (_, [b'(', ..]) => return Err("Selectors are not supported. Create a second user"),
            _ => self.rights.apply(rule)?,
        }
        Ok(())
    }

    /// Returns whether a password is one of its own. The time does not depend on how close it is.
    pub fn has_password(&self, password: &[u8]) -> bool {
        let given = hash(password);
        self.hashes.iter().any(|own| verify_slices_are_equal(own, &given).is_ok())
    }

    pub fn flags(&self) -> Vec<Bytes> {
        let mut flags = vec![Bytes::from(if self.is_on { "on" } else { "off" })];
        if self.is_open {
            flags.push("nopass".into());
        }
        flags
    }

    /// Returns the rules that make a new user equal to it.
    pub fn rules(&self) -> Vec<Bytes> {
        let mut rules = self.flags();
        rules.extend(self.hashes.iter().map(|hash| Bytes::from([b"#", &hash[..]].concat())));
        rules.extend(self.rights.rules());
        rules
    }

    pub fn add_hash(&mut self, hash: Bytes) {
        self.is_open = false;
        if !self.hashes.contains(&hash) {
            self.hashes.push(hash);
        }
    }

    fn remove_hash(&mut self, hash: &Bytes) -> Result<(), &'static str> {
        let index = self.hashes.iter().position(|own| own == hash).ok_or(NO_SUCH_PASSWORD)?;
        self.hashes.remove(index);
        Ok(())
    }
}

/// Returns hexadecimal digits that nobody can guess.
pub fn random_digits(count: usize) -> String {
    let mut bytes = vec![0; count.div_ceil(2)];
    aws_lc_rs::rand::fill(&mut bytes).expect("The system has random numbers.");
    hexadecimal(&bytes)[..count].into()
}

pub fn hexadecimal(bytes: &[u8]) -> String {
    let mut text = String::new();
    bytes.iter().for_each(|byte| _ = write!(text, "{byte:02x}"));
    text
}

pub(super) fn hash(password: &[u8]) -> Bytes {
    hexadecimal(digest(&SHA256, password).as_ref()).into()
}

fn parse_hash(digits: Bytes) -> Result<Bytes, &'static str> {
    let is_digit = |byte: &u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    if digits.len() != HASH_DIGITS || !digits.iter().all(is_digit) {
        return Err("The hash of a password has 64 hexadecimal digits in lower case");
    }
    Ok(digits)
}
