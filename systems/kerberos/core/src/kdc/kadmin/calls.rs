//! The calls of `kadmin`, and how their arguments are read.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use onc::message::Refusal;
use onc::xdr::{Decoder, Error};

use super::glob::MAX_PATTERN;
use crate::account::Modification;
use crate::audit::Event;
use crate::crypto::KeyKind;
use crate::fault::{Fault, Reason};
use crate::kdc::Kdc;
use crate::kdc::edits::Secret;

/// The numbers of the procedures. Those that set given keys are missing: `kadmin` calls none.
pub const NULL: u32 = 0;
const CREATE: u32 = 1;
const DELETE: u32 = 2;
const MODIFY: u32 = 3;
const RENAME: u32 = 4;
const GET: u32 = 5;
const SET_PASSWORD: u32 = 6;
const RANDOMIZE: u32 = 7;
const CREATE_POLICY: u32 = 8;
const DELETE_POLICY: u32 = 9;
const MODIFY_POLICY: u32 = 10;
const GET_POLICY: u32 = 11;
const GET_PRIVILEGES: u32 = 12;
const INIT: u32 = 13;
const LIST: u32 = 14;
const LIST_POLICIES: u32 = 15;
const CREATE_WITH_TYPES: u32 = 18;
const SET_PASSWORD_WITH_TYPES: u32 = 19;
const RANDOMIZE_WITH_TYPES: u32 = 20;
const PURGE_KEYS: u32 = 22;
const GET_STRINGS: u32 = 23;
const SET_STRING: u32 = 24;
const EXTRACT: u32 = 26;

/// The versions of the interface. Each adds fields to a policy.
pub const VERSION_2: u32 = 0x1234_5702;
pub const VERSION_3: u32 = VERSION_2 + 1;
pub const VERSION_4: u32 = VERSION_2 + 2;

/// The bits that say which fields of a principal are meant.
const EXPIRES: u32 = 0x2;
const PASSWORD_EXPIRES: u32 = 0x4;
const ATTRIBUTES: u32 = 0x10;
const MAX_LIFE: u32 = 0x20;
const KEY_VERSION: u32 = 0x100;
const POLICY: u32 = 0x800;
const NO_POLICY: u32 = 0x1000;
const MAX_RENEWABLE_LIFE: u32 = 0x2000;
const FAILURES: u32 = 0x1_0000;
const NO_KEYS: u32 = 0x2_0000;
const EXTENSIONS: u32 = 0x4_0000;

/// The only extension that `kadmin` sends to a plain database: the time of an unlock.
const UNLOCK_EXTENSION: u32 = 0x700;

/// The same bits for the fields of a [`PolicyChange`], and for those that are not supported.
const POLICY_FIELDS: [u32; 8] =
    [0x8000, 0x4000, 0x1_0000, 0x2_0000, 0x4_0000, 0x10_0000, 0x20_0000, 0x40_0000];
const OTHER_POLICY_FIELDS: u32 = 0xf80_0000;

/// The new fields of a policy, in the order of [`PasswordPolicy`](crate::password_policy).
pub type PolicyChange = [Option<u32>; 8];

/// A call. Names are those of the database.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Call {
    Init,
    Privileges,
    Create(String, Modification, Secret),
    Delete(String),
    Modify(String, Modification),
    Rename(String, String),
    Get(String),
    /// The flag says whether the old keys stay.
    SetKeys(String, Secret, bool),
    PurgeKeys(String, Option<u32>),
    Strings(String),
    /// The version 0 stands for all.
    Extract(String, u32),
    List(Option<String>),
    CreatePolicy(String, PolicyChange),
    ModifyPolicy(String, PolicyChange),
    DeletePolicy(String),
    GetPolicy(String),
    ListPolicies(Option<String>),
    /// It asks for something that this server lacks.
    Unsupported(Fault),
}

struct Arguments<'a> {
    input: Decoder,
    realm: &'a str,
    version: u32,
    fault: Option<Fault>,
}

impl Call {
    /// Returns the version of the interface, and the call.
    pub fn decode(realm: &str, procedure: u32, bytes: Bytes) -> Result<(u32, Call), Refusal> {
        let mut input = Decoder::new(bytes);
        let version = input.value().map_err(|_| Refusal::GarbageArguments)?;
        let mut arguments = Arguments { input, realm, version, fault: None };
        let call = arguments.call(procedure).map_err(|_| Refusal::GarbageArguments)?;
        let call = call.ok_or(Refusal::ProcedureUnavailable)?;
        Ok((version, arguments.fault.map_or(call, Call::Unsupported)))
    }

    /// Returns the name of the principal in question, or none that exists.
    pub fn subject(&self) -> &str {
        match self {
            Call::Create(name, ..) | Call::Delete(name) | Call::Modify(name, _) => name,
            Call::Rename(name, _) | Call::Get(name) | Call::SetKeys(name, ..) => name,
            Call::PurgeKeys(name, _) | Call::Strings(name) | Call::Extract(name, _) => name,
            _ => "",
        }
    }

    pub fn describe(&self, kdc: &Kdc, event: &mut Event) {
        event.action = match self {
            Call::Init | Call::Privileges => "",
            Call::Create(..) => "add",
            Call::Delete(_) => "remove",
            Call::Modify(..) => "modify",
            Call::Rename(..) => "rename",
            Call::Get(_) | Call::Strings(_) => "describe",
            Call::SetKeys(_, Secret::Password(..), _) => "password",
            Call::SetKeys(..) => "rekey",
            Call::PurgeKeys(..) => "purge-keys",
            Call::Extract(..) => "extract",
            Call::List(_) | Call::ListPolicies(_) => "list",
            Call::CreatePolicy(..) => "add-policy",
            Call::ModifyPolicy(..) => "modify-policy",
            Call::DeletePolicy(_) => "remove-policy",
            Call::GetPolicy(_) => "describe-policy",
            Call::Unsupported(_) => "administer",
        };
        event.subject = match self {
            Call::CreatePolicy(name, _) | Call::ModifyPolicy(name, _) => Some(name.clone()),
            Call::DeletePolicy(name) | Call::GetPolicy(name) => Some(name.clone()),
            _ if self.subject().is_empty() => None,
            _ => Some(kdc.full_name(self.subject())),
        };
        event.detail = match self {
            Call::Create(_, change, _) | Call::Modify(_, change) => Some(change.summary()),
            Call::Rename(_, new_name) => Some(format!("to {}", kdc.full_name(new_name))),
            _ => None,
        };
    }
}

impl Arguments<'_> {
    fn call(&mut self, procedure: u32) -> Result<Option<Call>, Error> {
        Ok(Some(match procedure {
            INIT => Call::Init,
            GET_PRIVILEGES => Call::Privileges,
            CREATE | CREATE_WITH_TYPES => {
                let (name, settings, mask) = self.principal()?;
                let kinds = if procedure == CREATE { Vec::new() } else { self.kinds()? };
                let secret = match self.bytes()? {
                    Some(password) => Secret::Password(password, kinds),
                    None if mask & NO_KEYS != 0 => Secret::None,
                    None => Secret::Random(kinds),
                };
                Call::Create(name, settings, secret)
            }
            DELETE => Call::Delete(self.name()?),
            MODIFY => self.principal().map(|(name, change, _)| Call::Modify(name, change))?,
            RENAME => Call::Rename(self.name()?, self.name()?),
            GET => Call::Get(self.name()?),
            SET_PASSWORD | RANDOMIZE | SET_PASSWORD_WITH_TYPES | RANDOMIZE_WITH_TYPES => {
                let name = self.name()?;
                let has_types = procedure >= SET_PASSWORD_WITH_TYPES;
                let keeps_old = has_types && self.number()? != 0;
                let kinds = if has_types { self.kinds()? } else { Vec::new() };
                let secret = match procedure {
                    RANDOMIZE | RANDOMIZE_WITH_TYPES => Secret::Random(kinds),
                    _ => Secret::Password(self.bytes()?.unwrap_or_default(), kinds),
                };
                Call::SetKeys(name, secret, keeps_old)
            }
            PURGE_KEYS => {
                let name = self.name()?;
                let first_kept = self.input.value::<i32>()?;
                Call::PurgeKeys(name, (first_kept > 0).then_some(first_kept as u32))
            }
            GET_STRINGS => Call::Strings(self.name()?),
            SET_STRING => {
                let name = self.name()?;
                let string = Some((self.text()?.unwrap_or_default(), self.text()?));
                Call::Modify(name, Modification { string, ..Modification::default() })
            }
            EXTRACT => Call::Extract(self.name()?, self.number()?),
            LIST => Call::List(self.pattern()?),
            CREATE_POLICY => self.policy().map(|(name, it)| Call::CreatePolicy(name, it))?,
            MODIFY_POLICY => self.policy().map(|(name, it)| Call::ModifyPolicy(name, it))?,
            DELETE_POLICY => Call::DeletePolicy(self.text()?.unwrap_or_default()),
            GET_POLICY => Call::GetPolicy(self.text()?.unwrap_or_default()),
            LIST_POLICIES => Call::ListPolicies(self.pattern()?),
            _ => return Ok(None),
        }))
    }

    /// Reads a principal and its mask.
    fn principal(&mut self) -> Result<(String, Modification, u32), Error> {
        let name = self.name()?;
        let [expires, _changed, password_expires, max_life] = self.numbers()?;
        if self.is_present()? {
            self.bytes()?;
        }
        let [_modified, attributes, version, _master_version] = self.numbers()?;
        let policy = self.text()?;
        let [_has_policy, max_renewable_life, _success, _failure, failures] = self.numbers()?;
        let [_keys, _extensions] = self.numbers()?;
        let extensions = self.extensions()?;
        for _ in 0..self.number()? {
            let [has_salt, _version, _kind] = self.numbers()?;
            if has_salt > 1 {
                self.number()?;
            }
        }
        let mask = self.number()?;
        if mask & EXTENSIONS != 0 && extensions.iter().any(|&kind| kind != UNLOCK_EXTENSION) {
            self.refuse(Reason::UnsupportedExtension, "arguments of a database are not supported");
        }
        let masked = |bit: u32, value: u32| (mask & bit != 0).then_some(value);
        let change = Modification {
            added_attributes: masked(ATTRIBUTES, attributes).unwrap_or(0),
            removed_attributes: masked(ATTRIBUTES, !attributes).unwrap_or(0),
            expires: masked(EXPIRES, expires),
            password_expires: masked(PASSWORD_EXPIRES, password_expires),
            max_life: masked(MAX_LIFE, max_life),
            max_renewable_life: masked(MAX_RENEWABLE_LIFE, max_renewable_life),
            policy: match mask & (POLICY | NO_POLICY) {
                0 => None,
                POLICY => policy,
                _ => Some(String::new()),
            },
            version: masked(KEY_VERSION, version),
            unlocks: masked(FAILURES, failures) == Some(0),
            ..Modification::default()
        };
        Ok((name, change, mask))
    }

    /// Reads a policy and its mask.
    fn policy(&mut self) -> Result<(String, PolicyChange), Error> {
        let name = self.text()?.unwrap_or_default();
        let mut values = self.numbers::<5>()?.to_vec();
        let _references = self.number()?;
        if self.version >= VERSION_3 {
            values.extend(self.numbers::<3>()?);
        }
        if self.version >= VERSION_4 {
            let [_attributes, _max_life, _max_renewable_life] = self.numbers()?;
            let _key_kinds = self.bytes()?;
            let _count = self.number()?;
            self.extensions()?;
        }
        let mask = self.number()?;
        if mask & OTHER_POLICY_FIELDS != 0 {
            self.refuse(Reason::BadKeys, "a policy cannot limit the types of keys, or tickets");
        }
        let field = |at: usize| if mask & POLICY_FIELDS[at] == 0 { None } else { values.get(at) };
        Ok((name, core::array::from_fn(|at| field(at).copied())))
    }

    /// Reads a list of extensions, and returns their types.
    fn extensions(&mut self) -> Result<Vec<u32>, Error> {
        let mut kinds = Vec::new();
        if self.is_present()? {
            while self.input.value()? {
                kinds.push(self.number()?);
                self.input.opaque(u32::MAX)?;
            }
        }
        Ok(kinds)
    }

    /// Reads types of keys with their salts. Old scripts list weak types beside AES, and get none.
    fn kinds(&mut self) -> Result<Vec<KeyKind>, Error> {
        let count = self.number()?;
        let mut kinds = Vec::new();
        for _ in 0..count {
            let [kind, _salt] = self.numbers()?;
            kinds.extend(KeyKind::from_number(kind.into()).filter(|kind| !kinds.contains(kind)));
        }
        if count > 0 && kinds.is_empty() {
            self.refuse(Reason::BadKeys, "only keys for AES are supported");
        }
        Ok(kinds)
    }

    /// Reads a name. It keeps its realm only if that is another one.
    fn name(&mut self) -> Result<String, Error> {
        let name = self.text()?.unwrap_or_default();
        let local = name.strip_suffix(self.realm).and_then(|rest| rest.strip_suffix('@'));
        Ok(local.filter(|local| !local.contains('@')).unwrap_or(&name).into())
    }

    fn pattern(&mut self) -> Result<Option<String>, Error> {
        let pattern = self.text()?;
        if pattern.as_ref().is_some_and(|it| it.len() > MAX_PATTERN as usize) {
            self.refuse(Reason::Failure, "a pattern has at most 1,024 bytes");
        }
        Ok(pattern)
    }

    fn text(&mut self) -> Result<Option<String>, Error> {
        let Some(bytes) = self.bytes()? else { return Ok(None) };
        if str::from_utf8(&bytes).is_err() {
            self.refuse(Reason::BadName, "names and strings must be UTF-8");
        }
        Ok(Some(String::from_utf8_lossy(&bytes).into()))
    }

    /// Reads a string of C. Its length counts the zero at its end, and is 0 for a null pointer.
    fn bytes(&mut self) -> Result<Option<Bytes>, Error> {
        let bytes = self.input.opaque(u32::MAX)?;
        Ok(bytes.len().checked_sub(1).map(|length| bytes.slice(..length)))
    }

    /// Reads the flag before a pointer, which is true for a null pointer.
    fn is_present(&mut self) -> Result<bool, Error> {
        Ok(!self.input.value::<bool>()?)
    }

    fn number(&mut self) -> Result<u32, Error> {
        self.input.value()
    }

    fn numbers<const N: usize>(&mut self) -> Result<[u32; N], Error> {
        self.input.fixed_array(Decoder::value)
    }

    fn refuse(&mut self, reason: Reason, text: &str) {
        self.fault = Some(Fault::new(reason, text));
    }
}
