//! The commands that add, change, list and remove principals.

use std::path::PathBuf;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use commands::failure::Failure;
use commands::file;
use commands::print::{check_output, print_json, print_line};
use commands::report::Format;
use kerberos::account::attribute::{
    DISALLOW_ALL_TIX, DISALLOW_SVR, OK_TO_AUTH_AS_DELEGATE, REQUIRES_PWCHANGE,
};
use kerberos::account::{Modification, SERVICE_STRING};
use kerberos::admin::{Description, NewKeys, Request, Response};
use kerberos::crypto::KeyKind;
use kerberos::kdc::Derivation;
use kerberos::keytab::Entry;
use kerberos::principal::{Rights, check_name_in, check_password, is_built_in, salt};
use serde_json::json;
use table::{Column, Table};

use super::access::{Access, Admin, unexpected};
use super::keytab_file;
use crate::dates;
use crate::secrets::entropy;

/// The arguments of a command that concerns one principal.
#[derive(Args)]
pub struct Named {
    /// The principal, such as alice or host/www.example.org. Its realm may follow an @
    name: String,
    #[command(flatten)]
    access: Access,
    #[command(flatten)]
    format: Format,
}

/// The flags that choose new keys.
#[derive(Args)]
struct Secret {
    /// The password [default: random keys, which `keytab` exports]
    #[arg(long, allow_hyphen_values = true)]
    password: Option<String>,
    /// Read the password from the first line of this file, or with - from standard input. Other
    /// users can see a password on the command line
    #[arg(long, value_name = "FILE", conflicts_with = "password")]
    password_file: Option<PathBuf>,
    /// The encryption types; tickets use the first [default: the current ones, or all four]
    #[arg(long, value_name = "TYPES", value_delimiter = ',', value_parser = kinds())]
    enctypes: Vec<KeyKind>,
}

/// The arguments of `add`.
#[derive(Args)]
pub struct Add {
    #[command(flatten)]
    secret: Secret,
    /// Let it manage all principals
    #[arg(long)]
    admin: bool,
    /// Issue no tickets for it as a service [default: if it has a password]
    #[arg(long)]
    login_only: bool,
    #[command(flatten)]
    named: Named,
}

/// The arguments of `rekey`.
#[derive(Args)]
pub struct Rekey {
    #[command(flatten)]
    secret: Secret,
    #[command(flatten)]
    named: Named,
}

/// The arguments of `modify`.
#[derive(Args)]
#[command(after_help = "MIT's kadmin changes all other settings, and manages the policies.")]
pub struct Modify {
    #[command(flatten)]
    settings: Settings,
    #[command(flatten)]
    named: Named,
}

#[derive(Args)]
#[group(required = true, multiple = true)]
struct Settings {
    /// Whether it gets no tickets, and nobody gets one for it
    #[arg(long, value_name = "BOOL")]
    disabled: Option<bool>,
    /// The day in UTC from which that holds too, such as 2030-01-31, or never
    #[arg(long, value_name = "DATE", value_parser = dates::parse)]
    expires: Option<u32>,
    /// Whether it must change its password at its next login
    #[arg(long, value_name = "BOOL")]
    needs_new_password: Option<bool>,
    /// The policy for its passwords, or an empty name for none
    #[arg(long, value_name = "NAME")]
    policy: Option<String>,
    /// Whether it may manage all principals
    #[arg(long, value_name = "BOOL")]
    admin: Option<bool>,
    /// Whether users get tickets for it. If it has a password, they can then guess that offline
    #[arg(long, value_name = "BOOL")]
    service: Option<bool>,
    /// The services at which it may act for its own clients (S4U2Proxy), or an empty list
    #[arg(long, value_name = "SERVICES", value_delimiter = ',')]
    delegate_to: Option<Vec<String>>,
    /// Whether it may act there for any user, even one who has not called it (S4U2Self)
    #[arg(long, value_name = "BOOL")]
    delegate_for_anybody: Option<bool>,
}

/// The arguments of `keytab`.
#[derive(Args)]
pub struct Keytab {
    /// The principal. Its keys and its password stay as they are
    name: String,
    /// The keytab. It is created if it does not exist, and keeps its other keys
    file: PathBuf,
    #[command(flatten)]
    access: Access,
    #[command(flatten)]
    format: Format,
}

/// The arguments of `list`.
#[derive(Args)]
pub struct List {
    /// Print JSON, one object per line
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    access: Access,
}

impl Named {
    pub fn remove(self) -> Result<(), Failure> {
        self.change("Removed", |_, name| Ok(Request::Remove(name)))
    }

    pub fn unlock(self) -> Result<(), Failure> {
        self.change("Unlocked", |_, name| Ok(Request::Unlock(name)))
    }

    fn change(
        &self,
        done: &str,
        request: impl FnOnce(&mut Admin, String) -> Result<Request, Failure>,
    ) -> Result<(), Failure> {
        let mut admin = self.access.connect()?;
        let name = admin.local_name(&self.name)?;
        let request = request(&mut admin, name.clone())?;
        admin.call(&request)?;
        self.report(done, &admin.full_name(&name))
    }

    fn report(&self, done: &str, principal: &str) -> Result<(), Failure> {
        self.format.print(json!({ "principal": principal }), format_args!("{done} {principal}."));
        Ok(())
    }
}

impl Secret {
    /// Reads the password. That may wait for a person, so it comes before the connection.
    fn read(&self) -> Result<Option<String>, Failure> {
        let text = self.password_file.as_deref().map(file::read).transpose()?;
        let line = text.map(|text| text.lines().next().unwrap_or_default().to_string());
        let password = line.or(self.password.clone());
        password.iter().try_for_each(|it| check_password(it.as_bytes())).map_err(Failure::new)?;
        Ok(password)
    }

    fn keys(&self, password: Option<String>, salt: String, usual: &[KeyKind]) -> NewKeys {
        let kinds = if self.enctypes.is_empty() { usual } else { &self.enctypes }.to_vec();
        let has_password = password.is_some();
        let keys = match password {
            Some(password) => Derivation { password: password.into(), salt, kinds }.run(),
            None => kinds.iter().map(|&kind| entropy().key(kind)).collect(),
        };
        NewKeys { keys, has_password }
    }
}

impl Add {
    pub fn run(self) -> Result<(), Failure> {
        let password = self.secret.read()?;
        let rights = Rights { is_admin: self.admin, is_login_only: self.login_only };
        let done = if password.is_some() { "Added" } else { "Made random keys for the new" };
        self.named.change(done, |admin, name| {
            check_name_in(admin.realm(), &name).map_err(Failure::new)?;
            let keys = self.secret.keys(password, salt(admin.realm(), &name), &KeyKind::ALL);
            Ok(Request::Add(name, keys, rights))
        })
    }
}

impl Rekey {
    pub fn run(self) -> Result<(), Failure> {
        let password = self.secret.read()?;
        let done = if password.is_some() { "Set the password of" } else { "Made random keys for" };
        let mut admin = self.named.access.connect()?;
        let name = admin.local_name(&self.named.name)?;
        let Response::Principals(found) = admin.call(&Request::Describe(name.clone()))? else {
            return Err(unexpected());
        };
        let current = &found.first().ok_or_else(unexpected)?.kinds;
        let usual = if current.is_empty() { &KeyKind::ALL } else { &current[..] };
        let keys = self.secret.keys(password.clone(), salt(admin.realm(), &name), usual);
        if admin.call(&Request::SetKeys(name.clone(), keys))? == Response::NeedsPassword {
            let password = password.ok_or_else(unexpected)?.into();
            admin.call(&Request::SetPassword(name.clone(), password, self.secret.enctypes))?;
        }
        self.named.report(done, &admin.full_name(&name))
    }
}

impl Modify {
    pub fn run(self) -> Result<(), Failure> {
        let Modify { settings, named } = self;
        named.change("Modified", |admin, name| {
            let mut change = Modification::default();
            for (wish, attribute) in [
                (settings.disabled, DISALLOW_ALL_TIX),
                (settings.service.map(|is_service| !is_service), DISALLOW_SVR),
                (settings.needs_new_password, REQUIRES_PWCHANGE),
                (settings.delegate_for_anybody, OK_TO_AUTH_AS_DELEGATE),
            ] {
                match wish {
                    Some(true) => change.added_attributes |= attribute,
                    Some(false) => change.removed_attributes |= attribute,
                    None => {}
                }
            }
            change.expires = settings.expires;
            change.policy = settings.policy;
            change.is_admin = settings.admin;
            if let Some(is_service) = settings.service {
                change.string = Some((SERVICE_STRING.into(), is_service.then(|| "true".into())));
            }
            if let Some(services) = settings.delegate_to {
                let names = services.iter().filter(|it| !it.is_empty());
                let names: Result<_, _> = names.map(|it| admin.local_name(it)).collect();
                change.delegates_to = Some(names?);
            }
            Ok(Request::Modify(name, change))
        })
    }
}

impl Keytab {
    pub fn run(self) -> Result<(), Failure> {
        let path = &self.file;
        let mut admin = self.access.connect()?;
        let name = admin.local_name(&self.name)?;
        let Response::Keys(version, keys) = admin.call(&Request::Export(name.clone()))? else {
            return Err(unexpected());
        };
        if keys.is_empty() {
            return Err(Failure::new(format!("{name} has no keys: give it some with rekey")));
        }
        let (name, realm) = admin.split(&name);
        let entry = |&key| Entry { realm: realm.into(), name: name.into(), version, key };
        let new = Vec::from_iter(keys.iter().map(entry));
        keytab_file::add(path, &new).map_err(|error| file::fail(path, error))?;
        let (principal, file) = (format!("{name}@{realm}"), path.to_string_lossy());
        let json = json!({ "principal": principal, "version": version, "file": file });
        self.format.print(json, format_args!("{file} has version {version} of {principal}."));
        Ok(())
    }
}

impl List {
    pub fn run(self) -> Result<(), Failure> {
        let mut admin = self.access.connect()?;
        let columns = ["principal", "version", "keys", "notes"].map(|it| Column::left(it, 0));
        let (mut table, realm) = (Table::new(columns), admin.realm().to_string());
        for_each_principal(&mut admin, |it| {
            let (name, realm) = it.name.split_once('@').unwrap_or((&it.name, &realm));
            let name = format!("{name}@{realm}");
            let standing = &it.standing;
            let notes = [
                ("built-in", is_built_in(&it.name)),
                ("admin", it.rights.is_admin),
                ("login-only", it.rights.is_login_only),
                ("locked", it.is_locked),
                ("disabled", standing.is_disabled),
                ("expired", standing.is_expired),
                ("needs-new-password", standing.needs_new_password),
            ];
            let notes = Vec::from_iter(notes.iter().filter(|note| note.1).map(|note| note.0));
            let keys = if it.has_password { "password" } else { "random" };
            if !self.json {
                table.push([&name, &it.version, &keys, &notes.join(", ")]);
                return Ok(());
            }
            let kinds = Vec::from_iter(it.kinds.iter().map(|kind| kind.name()));
            let expires = (standing.expires != 0).then(|| dates::format(standing.expires.into()));
            print_json(&json!({
                "name": name, "version": it.version, "keys": keys, "enctypes": kinds,
                "notes": notes, "expires": expires, "policy": standing.policy,
                "delegates_to": standing.delegates_to,
            }))?;
            check_output()
        })?;
        if !self.json {
            print_line(table.to_string().trim_end());
        }
        Ok(())
    }
}

/// Fails if the realm has principals beside those of the KDC.
pub fn check_empty(admin: &mut Admin) -> Result<(), Failure> {
    for_each_principal(admin, |it| match is_built_in(&it.name) {
        true => Ok(()),
        false => Err(Failure::new(format!(
            "this realm has principals such as {}: add --overwrite to replace them",
            it.name
        ))),
    })
}

/// Passes all principals to `visit`, in the order of their names.
fn for_each_principal(
    admin: &mut Admin,
    mut visit: impl FnMut(&Description) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let mut after = String::new();
    loop {
        let Response::Principals(page) = admin.call(&Request::List(after))? else {
            return Err(unexpected());
        };
        page.iter().try_for_each(&mut visit)?;
        let Some(last) = page.last() else { return Ok(()) };
        after = last.name.clone();
    }
}

fn kinds() -> impl TypedValueParser<Value = KeyKind> {
    PossibleValuesParser::new(KeyKind::ALL.map(KeyKind::name)).map(|name| {
        let kind = KeyKind::ALL.into_iter().find(|kind| kind.name() == name);
        kind.expect("The parser accepts only these names.")
    })
}
