//! The command `ACL`.

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::{error, integer, is, keyword};

use super::denials::Denials;
use super::user::{DEFAULT, User, random_digits};
use crate::redis::catalog::{self, misuse};
use crate::redis::categories::{self, Category};
use crate::redis::client::Client;
use crate::redis::mailbox::lock;
use crate::redis::table::quote;

const SUBCOMMANDS: [&str; 11] = [
    "cat", "deluser", "dryrun", "genpass", "getuser", "help", "list", "log", "setuser", "users",
    "whoami",
];

/// The entries that `ACL LOG` returns without a count.
const USUAL_LOG_ENTRIES: usize = 10;

/// The usual and the largest size of a generated password.
const USUAL_PASSWORD_BITS: usize = 256;
const MAX_PASSWORD_BITS: usize = 4096;

/// The most rules of one command. Each is compared with the earlier ones.
const MAX_RULES: usize = 4096;

/// Executes it.
pub async fn execute(client: &Client<'_>, arguments: &[Bytes]) -> Result<Reply, Reply> {
    let front = client.caller.front;
    let accounts = &front.accounts;
    let subcommand = keyword(&arguments[0], &SUBCOMMANDS);
    if matches!(subcommand, "dryrun" | "getuser" | "list" | "users") {
        accounts.refresh().await?;
    }
    Ok(match (subcommand, &arguments[1..]) {
        ("whoami", []) => Reply::Bulk(client.profile.details().user.name.clone()),
        ("users", []) => Reply::bulks(accounts.all().iter().map(|user| user.name.clone())),
        ("list", []) => Reply::bulks(accounts.all().iter().map(|it| effective(client, it).line())),
        ("getuser", [name]) => {
            accounts.get(name).map_or(Reply::Null, |user| describe(&effective(client, &user)))
        }
        ("setuser", [name, rules @ ..]) => set_user(client, name, rules).await?,
        ("deluser", names @ [_, ..]) if names.iter().any(|name| name == DEFAULT) => {
            error("The 'default' user cannot be removed")
        }
        ("deluser", names @ [_, ..]) => accounts.delete(names).await?,
        ("dryrun", [name, words @ ..]) if !words.is_empty() => dry_run(client, name, words)?,
        ("cat", []) => Reply::bulks(categories::NAMES),
        ("cat", [name]) => members(name, front.cluster.is_consistent())?,
        ("cat", _) => error("unknown subcommand or wrong number of arguments for 'CAT'."),
        ("help", []) => Reply::Array(
            SUBCOMMANDS.map(|it| Reply::Status(format!("ACL {}", it.to_uppercase()))).into(),
        ),
        ("genpass", []) => password(USUAL_PASSWORD_BITS as i64)?,
        ("genpass", [bits]) => password(integer(bits)?)?,
        ("log", []) => lock(&front.denials).latest(USUAL_LOG_ENTRIES),
        ("log", [word]) if is(word, "reset") => {
            *lock(&front.denials) = Denials::default();
            Reply::ok()
        }
        ("log", [count]) => lock(&front.denials).latest(integer(count)?.max(0) as usize),
        _ if is(&arguments[0], "load") || is(&arguments[0], "save") => error(
            "This Redis instance is not configured to use an ACL file: the cluster stores users.",
        ),
        _ => misuse("acl", &arguments[0], &SUBCOMMANDS),
    })
}

async fn set_user(client: &Client<'_>, name: &Bytes, rules: &[Bytes]) -> Result<Reply, Reply> {
    if name.iter().any(|byte| byte.is_ascii_whitespace() || *byte == 0) {
        return Err(error("Usernames can't contain spaces or null characters"));
    }
    if rules.len() > MAX_RULES {
        return Err(error(format!("ACL SETUSER takes at most {MAX_RULES} rules.")));
    }
    let has_flag = name == DEFAULT && client.flags.has_password();
    let edit = |user: &mut User| {
        for rule in rules {
            let result = if has_flag && is(rule, "nopass") {
                Err("--requirepass gives this user a password")
            } else {
                user.apply(rule)
            };
            result.map_err(|why| {
                error(format!("Error in ACL SETUSER modifier '{}': {why}", quote(rule)))
            })?;
        }
        Ok(())
    };
    let accounts = &client.caller.front.accounts;
    if client.profile.details().user.name != name {
        return accounts.change(name, edit).await;
    }
    // A client that sets its own password stays connected, as if it had logged in with the new one.
    let mut login = client.profile.details().login.take();
    let result = accounts.change(name, edit).await;
    let mut details = client.profile.details();
    if let (Some(login), Ok(_)) = (&mut login, &result) {
        login.learn(&details.user, client.flags);
    }
    details.login = login;
    result
}

/// Returns a user with the password of `--requirepass`, if that applies to it.
fn effective(client: &Client<'_>, user: &User) -> User {
    let mut user = user.clone();
    if user.name == DEFAULT
        && let Some(hash) = client.flags.password_hash()
    {
        user.add_hash(hash.into());
    }
    user
}

fn describe(user: &User) -> Reply {
    let text = |text: &'static str| Reply::Bulk(text.into());
    let joined = |rules: Vec<Bytes>| Reply::Bulk(rules.join(&b' ').into());
    Reply::Map(vec![
        (text("flags"), Reply::Set(user.flags().into_iter().map(Reply::Bulk).collect())),
        (text("passwords"), Reply::bulks(user.hashes.clone())),
        (text("commands"), joined(user.rights.command_rules())),
        (text("keys"), joined(user.rights.key_rules())),
        (text("channels"), joined(user.rights.channel_rules())),
        (text("selectors"), Reply::Array(Vec::new())),
    ])
}

fn dry_run(client: &Client<'_>, name: &[u8], words: &[Bytes]) -> Result<Reply, Reply> {
    let front = client.caller.front;
    let missing = |kind: &str, name: &[u8]| error(format!("{kind} '{}' not found", quote(name)));
    let user = front.accounts.get(name).ok_or_else(|| missing("User", name))?;
    let entry = catalog::find(words).ok_or_else(|| missing("Command", &words[0]))?;
    let known = entry.meaning(words, front.cluster.is_consistent())?;
    let Err(denial) = user.rights.check(entry, known, words) else { return Ok(Reply::ok()) };
    let (kind, object) = denial.subject();
    let verb = if kind == "command" { "run" } else { "access" };
    Ok(Reply::Bulk(format!("This user has no permissions to {verb} the '{object}' {kind}").into()))
}

fn members(name: &[u8], is_consistent: bool) -> Result<Reply, Reply> {
    let unknown = || error(format!("Unknown category '{}'", quote(name)));
    let category = Category::find(name).ok_or_else(unknown)?;
    let mut entries = Vec::from_iter(catalog::all());
    entries.retain(|it| it.categories.contains(category) && it.meaning_in(is_consistent).is_some());
    entries.retain(|it| it.subcommands().is_empty() || it.command == "command");
    Ok(Reply::bulks(entries.iter().map(|entry| entry.name.as_str())))
}

fn password(bits: i64) -> Result<Reply, Reply> {
    match usize::try_from(bits) {
        Ok(bits @ 1..=MAX_PASSWORD_BITS) => Ok(Reply::Bulk(random_digits(bits.div_ceil(4)).into())),
        _ => Err(error(format!(
            "ACL GENPASS argument must be the number of bits, from 1 to {MAX_PASSWORD_BITS}."
        ))),
    }
}
