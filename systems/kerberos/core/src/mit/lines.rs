//! The syntax of a dump, in the formats of MIT's releases since 1.3.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::str::Split;

pub const HEADER: &str = "kdb5_util load_dump version 7";

/// The first field of a principal, which is the same in every dump.
const BASE_LENGTH: u32 = 38;

/// The field for no bytes.
const EMPTY: &str = "-1";

/// The line of a principal. Times are seconds since 1970.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PrincipalLine {
    /// It has its realm, and MIT's escapes.
    pub name: String,
    pub attributes: u32,
    pub max_life: u32,
    pub max_renewable_life: u32,
    pub expires: u32,
    pub password_expires: u32,
    pub last_failure: u32,
    pub failures: u32,
    /// Each has a type.
    pub extensions: Vec<(u32, Vec<u8>)>,
    pub keys: Vec<SealedKey>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SealedKey {
    pub version: u32,
    pub kind: u32,
    /// The length of the key in two bytes, and its ciphertext.
    pub sealed: Vec<u8>,
    /// The type and the bytes of an unusual salt.
    pub salt: Option<(u32, Vec<u8>)>,
}

/// The line of a policy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PolicyLine {
    pub name: String,
    /// They have the order of a [`PasswordPolicy`](crate::password_policy::PasswordPolicy).
    pub fields: [u32; 8],
    pub limits_key_kinds: bool,
}

struct Fields<'a>(Split<'a, char>);

/// Returns the principals and the policies of a dump.
pub fn parse(text: &str) -> Result<(Vec<PrincipalLine>, Vec<PolicyLine>), String> {
    let mut lines = (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim_end));
    let header = lines.next().map_or("", |(_, line)| line);
    let version = header.strip_prefix(HEADER.trim_end_matches('7'));
    // Nothing marks the end of a policy, so only the number of its fields shows that it is whole.
    let policy_fields = match version {
        Some("7") => 16,
        Some("6") => 11,
        Some("5") => 8,
        _ if header.starts_with("iprop") => 8,
        _ => return Err("it is no dump of MIT's KDC: write one with kdb5_util dump FILE".into()),
    };
    let mut principals = Vec::new();
    let mut policies = Vec::new();
    for (number, line) in lines.filter(|(_, line)| !line.is_empty()) {
        let mut fields = Fields(line.split('\t'));
        let parsed = match fields.0.next() {
            Some("princ") => fields.principal().map(|it| principals.push(it)),
            Some("policy") if line.split('\t').count() >= policy_fields => {
                fields.policy().map(|it| policies.push(it))
            }
            _ => None,
        };
        parsed.ok_or_else(|| format!("line {number} is damaged or incomplete"))?;
    }
    Ok((principals, policies))
}

impl PrincipalLine {
    pub fn extension(&self, kind: u32) -> Option<&[u8]> {
        self.extensions.iter().find(|it| it.0 == kind).map(|it| &it.1[..])
    }
}

impl Fields<'_> {
    fn principal(&mut self) -> Option<PrincipalLine> {
        let [_base, _name_length, extensions, keys, _extra_length] = self.numbers()?;
        let name = self.0.next()?.into();
        let [attributes, max_life, max_renewable_life, expires, password_expires] =
            self.numbers()?;
        let [_last_success, last_failure, failures] = self.numbers()?;
        let extensions = (0..extensions).map(|_| self.typed_bytes()).collect::<Option<_>>()?;
        let keys = (0..keys).map(|_| self.key()).collect::<Option<_>>()?;
        let is_whole = self.0.next()?.ends_with(';') && self.0.next().is_none();
        is_whole.then_some(PrincipalLine {
            name,
            attributes,
            max_life,
            max_renewable_life,
            expires,
            password_expires,
            last_failure,
            failures,
            extensions,
            keys,
        })
    }

    fn key(&mut self) -> Option<SealedKey> {
        let [parts, version] = self.numbers()?;
        let (kind, sealed) = self.typed_bytes()?;
        let salt = if parts > 1 { Some(self.typed_bytes()?) } else { None };
        Some(SealedKey { version, kind, sealed, salt })
    }

    fn policy(&mut self) -> Option<PolicyLine> {
        let name = self.0.next()?.into();
        let mut fields = [0; 8];
        fields[..5].copy_from_slice(&self.numbers::<5>()?);
        let [_references] = self.numbers()?;
        if self.0.clone().next().is_some() {
            fields[5..].copy_from_slice(&self.numbers::<3>()?);
        }
        // Attributes and two lifetimes come first. MIT's KDC obeys none of them.
        let limits_key_kinds = self.0.nth(3).is_some_and(|kinds| kinds != "-");
        Some(PolicyLine { name, fields, limits_key_kinds })
    }

    fn typed_bytes(&mut self) -> Option<(u32, Vec<u8>)> {
        let [kind, length] = self.numbers()?;
        let text = self.0.next()?;
        let digits = if text == EMPTY { "" } else { text };
        let byte = |at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
        let bytes: Vec<u8> = (0..digits.len()).step_by(2).map(byte).collect::<Option<_>>()?;
        (bytes.len() == length as usize).then_some((kind, bytes))
    }

    /// Reads numbers of 32 bits. Some releases print a time after 2038 with a sign.
    fn numbers<const N: usize>(&mut self) -> Option<[u32; N]> {
        let mut numbers = [0; N];
        for number in &mut numbers {
            *number = self.0.next()?.parse::<i64>().ok()? as u32;
        }
        Some(numbers)
    }
}

impl Display for PrincipalLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PrincipalLine { name, extensions, keys, last_failure, failures, .. } = self;
        let counts = format!("{}\t{}\t{}", name.len(), extensions.len(), keys.len());
        write!(f, "princ\t{BASE_LENGTH}\t{counts}\t0\t{name}\t{}", self.attributes)?;
        for number in [self.max_life, self.max_renewable_life, self.expires, self.password_expires]
        {
            write!(f, "\t{number}")?;
        }
        write!(f, "\t0\t{last_failure}\t{failures}")?;
        extensions.iter().try_for_each(|(kind, bytes)| write_typed(*kind, bytes, f))?;
        for SealedKey { version, kind, sealed, salt } in keys {
            write!(f, "\t{}\t{version}", 1 + salt.iter().count())?;
            write_typed(*kind, sealed, f)?;
            salt.iter().try_for_each(|(kind, bytes)| write_typed(*kind, bytes, f))?;
        }
        writeln!(f, "\t{EMPTY};")
    }
}

impl Display for PolicyLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (of_passwords, of_lockout) = self.fields.split_at(5);
        write!(f, "policy\t{}", self.name)?;
        of_passwords.iter().chain(&[0]).chain(of_lockout).try_for_each(|it| write!(f, "\t{it}"))?;
        writeln!(f, "\t0\t0\t0\t-\t0")
    }
}

fn write_typed(kind: u32, bytes: &[u8], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    write!(f, "\t{kind}\t{}\t{}", bytes.len(), if bytes.is_empty() { EMPTY } else { "" })?;
    bytes.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
}
