//! The settings of a session. Each value is obeyed, can have no effect, or is refused.

mod definitions;
mod texts;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

pub use definitions::{Definition, Kind, Unit, listed};
use definitions::{REPORTED, find, unknown};
use spanner_keys::Timestamp;
use spanner_values::{Error, Result, Styles, Zone, fail, parse_bool};
pub use texts::{parse_isolation, parse_path};

use crate::Encoding;
use crate::store::Isolation;

/// The greatest number of settings with a dot in their names, which applications may invent.
const MAX_CUSTOM: usize = 256;

/// The greatest length of a name with its value, in bytes.
const MAX_BYTES: usize = 16 << 10;

/// The user and the database of a session whose parameters name none.
const DEFAULT_NAME: &str = "postgres";

/// The settings that RESET ALL leaves as they are.
const IDENTITY: [&str; 3] = ["session_authorization", "role", "is_superuser"];

/// The setting whose value `replica` turns off foreign keys and ordinary triggers.
pub const REPLICATION_ROLE: &str = "session_replication_role";

/// The setting that limits the temporary files of a session.
pub const TEMP_FILE_LIMIT: &str = "temp_file_limit";

/// The origin of a value. A later one overrides an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Source {
    Default,
    /// A flag of the node.
    Server,
    /// ALTER DATABASE SET.
    Database,
    /// ALTER ROLE SET.
    User,
    /// ALTER ROLE IN DATABASE SET.
    DatabaseUser,
    /// The StartupMessage.
    Client,
    Session,
}

/// The settings. A clone shares their memory.
#[derive(Clone)]
pub struct Settings {
    current: Arc<Values>,
    /// Those of the start, to which RESET returns.
    initial: Arc<Values>,
}

#[derive(Clone, Default)]
struct Values {
    /// The values that were set, as SHOW prints them, by their names in lower case.
    texts: BTreeMap<String, (String, Source)>,
    database: String,
    process_id: i32,
    client_address: Option<SocketAddr>,
    server_address: Option<SocketAddr>,
    encoding: Encoding,
    zone: Zone,
    styles: Styles,
    search_path: Arc<[String]>,
    statement_timeout: Option<Duration>,
    lock_timeout: Option<Duration>,
    /// The value of `work_mem`, unless that is the default.
    work_bytes: Option<usize>,
    temporary_bytes: Option<u64>,
    isolation: Isolation,
    /// The limits of an idle session, outside a transaction and inside one.
    idle_timeouts: [Option<Duration>; 2],
    is_read_only: bool,
    hides_notices: bool,
    is_replica: bool,
    refuses_policies: bool,
    read_timestamp: Option<Timestamp>,
    read_staleness: Option<Duration>,
}

impl Settings {
    /// Returns the settings of a session that starts with these parameters. One with the name
    /// `synod.default.NAME` is the server's value of NAME. The caller checks the user and the
    /// database.
    pub fn new(parameters: &[(String, String)]) -> Result<Settings> {
        let mut values = Values { database: DEFAULT_NAME.into(), ..Values::default() };
        values.reset("search_path", None)?;
        let mut user = DEFAULT_NAME;
        for (name, value) in parameters {
            match name.as_str() {
                "user" => user = value,
                "database" => values.database.clone_from(value),
                "synod.process_id" => values.process_id = value.parse().unwrap_or(0),
                "synod.max_clients" => {
                    values.store("max_connections", value.clone(), Source::Server)?;
                }
                "synod.client_address" => values.client_address = value.parse().ok(),
                "synod.server_address" => values.server_address = value.parse().ok(),
                "replication" if parse_bool(value) == Some(false) => {}
                "replication" => return Err(Error::unsupported("a connection for replication")),
                _ => match name.strip_prefix("synod.default.") {
                    Some(name) => values.set_initial(name, value, Source::Server)?,
                    None => values.set_initial(name, value, Source::Client)?,
                },
            }
        }
        values.store("session_authorization", user.into(), Source::Default)?;
        let values = Arc::new(values);
        Ok(Settings { current: values.clone(), initial: values })
    }

    /// Gives a setting the value that the catalog has for the database or the user, unless a later
    /// source has given it one. Call it only before the session's first statement.
    pub fn set_default(&mut self, name: &str, value: &str, source: Source) -> Result<()> {
        Arc::make_mut(&mut self.initial).set_initial(name, value, source)?;
        self.current = self.initial.clone();
        Ok(())
    }

    /// Changes a setting. Without a value, it gets that of the start. The caller checks that the
    /// session may take a role.
    pub fn set(&mut self, name: &str, value: Option<&str>) -> Result<()> {
        let key = name.to_ascii_lowercase();
        let values = Arc::make_mut(&mut self.current);
        match value {
            Some(value) => values.set(&key, value, Source::Session)?,
            None => values.reset(&key, Some(&self.initial))?,
        }
        if key == "session_authorization" {
            values.texts.remove("role");
        }
        Ok(())
    }

    /// Notes whether the current user is a superuser.
    pub fn set_superuser(&mut self, is_superuser: bool) {
        let text = if is_superuser { "on" } else { "off" };
        if self.current.text("is_superuser") != Some(text) {
            let texts = &mut Arc::make_mut(&mut self.current).texts;
            texts.insert("is_superuser".into(), (text.into(), Source::Default));
        }
    }

    /// Returns to the settings of the start, but keeps the user and the role.
    pub fn reset_all(&mut self) {
        let old = std::mem::replace(&mut self.current, self.initial.clone());
        for key in IDENTITY {
            if old.text(key) != self.current.text(key) {
                let entry = (old.text(key).unwrap_or_default().into(), old.source(key));
                Arc::make_mut(&mut self.current).texts.insert(key.into(), entry);
            }
        }
    }

    pub fn get(&self, name: &str) -> Result<String> {
        let text = self.current.text(&name.to_ascii_lowercase());
        text.map(String::from).ok_or_else(|| unknown(name))
    }

    /// Returns the value to which RESET returns.
    pub fn initial_value(&self, name: &str) -> &str {
        self.initial.text(&name.to_ascii_lowercase()).unwrap_or_default()
    }

    pub fn source(&self, name: &str) -> Source {
        self.current.source(&name.to_ascii_lowercase())
    }

    /// Returns the settings that ParameterStatus reports.
    pub fn reported(&self) -> Vec<(&'static str, String)> {
        REPORTED.iter().map(|it| (it.0, self.get(it.0).unwrap_or_default())).collect()
    }

    /// Returns whether neither has changed since one was cloned from the other.
    pub fn is_same(&self, other: &Settings) -> bool {
        Arc::ptr_eq(&self.current, &other.current)
    }

    pub fn zone(&self) -> &Zone {
        &self.current.zone
    }

    pub fn styles(&self) -> Styles {
        self.current.styles
    }

    /// Returns the names in `search_path`. One can be `$user`, or the name of no schema.
    pub fn search_path(&self) -> &Arc<[String]> {
        &self.current.search_path
    }

    pub fn database(&self) -> &str {
        &self.current.database
    }

    /// Returns `current_user`.
    pub fn user(&self) -> &str {
        match self.current.text("role") {
            None | Some("none") => self.session_user(),
            Some(role) => role,
        }
    }

    pub fn session_user(&self) -> &str {
        self.current.text("session_authorization").unwrap_or_default()
    }

    /// Returns the user who has connected.
    pub fn authenticated_user(&self) -> &str {
        self.initial_value("session_authorization")
    }

    pub fn process_id(&self) -> i32 {
        self.current.process_id
    }

    pub fn client_address(&self) -> Option<SocketAddr> {
        self.current.client_address
    }

    pub fn server_address(&self) -> Option<SocketAddr> {
        self.current.server_address
    }

    pub fn application_name(&self) -> &str {
        self.current.texts.get("application_name").map_or("", |it| &it.0)
    }

    pub fn encoding(&self) -> Encoding {
        self.current.encoding
    }

    pub fn statement_timeout(&self) -> Option<Duration> {
        self.current.statement_timeout
    }

    pub fn lock_timeout(&self) -> Option<Duration> {
        self.current.lock_timeout
    }

    /// Returns `work_mem` in bytes, if somebody has set it.
    pub fn work_bytes(&self) -> Option<usize> {
        self.current.work_bytes
    }

    /// Returns `temp_file_limit` in bytes.
    pub fn temporary_bytes(&self) -> Option<u64> {
        self.current.temporary_bytes
    }

    /// Returns the level of new transactions.
    pub fn isolation(&self) -> Isolation {
        self.current.isolation
    }

    pub fn idle_timeout(&self, is_in_transaction: bool) -> Option<Duration> {
        self.current.idle_timeouts[usize::from(is_in_transaction)]
    }

    /// Returns whether new transactions are read-only.
    pub fn is_read_only(&self) -> bool {
        self.current.is_read_only
    }

    /// Returns the past time that new transactions read.
    pub fn read_timestamp(&self) -> Option<Timestamp> {
        self.current.read_timestamp
    }

    /// Returns how far in the past new transactions read, unless they have a timestamp.
    pub fn read_staleness(&self) -> Option<Duration> {
        self.current.read_staleness
    }

    pub fn set_read_timestamp(&mut self, time: Option<Timestamp>) {
        Arc::make_mut(&mut self.current).read_timestamp = time;
    }

    pub fn is_replica(&self) -> bool {
        self.current.is_replica
    }

    pub fn refuses_policies(&self) -> bool {
        self.current.refuses_policies
    }

    pub fn shows_notices(&self) -> bool {
        !self.current.hides_notices
    }
}

/// Returns whether a setting names a role that the session takes.
pub fn is_identity(key: &str) -> bool {
    key == "role" || key == "session_authorization"
}

/// Returns the name of a setting in PostgreSQL's spelling, such as `TimeZone`.
pub fn spelling(name: &str) -> &str {
    find(&name.to_ascii_lowercase()).map_or(name, |it| it.0)
}

/// Returns the bytes of a size in kilobytes, unless it is negative.
fn bytes_in(text: &str) -> Option<u64> {
    Some(u64::try_from(Unit::Kilobyte.parse(text)?).ok()? << 10)
}

impl Values {
    fn text(&self, key: &str) -> Option<&str> {
        self.texts.get(key).map(|it| it.0.as_str()).or_else(|| Some(find(key)?.1))
    }

    fn source(&self, key: &str) -> Source {
        self.texts.get(key).map_or(Source::Default, |it| it.1)
    }

    fn set_initial(&mut self, name: &str, value: &str, source: Source) -> Result<()> {
        let key = name.to_ascii_lowercase();
        if source >= self.source(&key) { self.set(&key, value, source) } else { Ok(()) }
    }

    /// Gives a setting the value that it has in others, or else its default.
    fn reset(&mut self, key: &str, others: Option<&Values>) -> Result<()> {
        let defaults = Values::default();
        let others = others.unwrap_or(&defaults);
        let text = others.text(key).unwrap_or_default();
        if key == "timezone" {
            // The name of a fixed offset is not read back.
            self.zone = others.zone.clone();
            return self.store(key, text.into(), others.source(key));
        }
        self.set(key, text, others.source(key))
    }

    fn set(&mut self, key: &str, value: &str, source: Source) -> Result<()> {
        if key.len() + value.len() > MAX_BYTES {
            fail!(LIMIT_EXCEEDED, "a setting may have at most {MAX_BYTES} bytes");
        }
        let Some(definition) = find(key) else {
            let is_custom = key.split_once('.').is_some_and(|it| it.0 != "spanner");
            return if is_custom {
                self.store(key, value.into(), source)
            } else {
                Err(unknown(key))
            };
        };
        let mut text = texts::normalize(definition, value)?;
        let millis = Unit::Millisecond.parse(&text).filter(|it| *it > 0);
        let time = millis.map(|it| Duration::from_millis(it as u64));
        match key {
            "timezone" => {
                self.zone = texts::parse_zone(value)?;
                text.clone_from(&self.zone.name);
            }
            _ if definition.2 == Kind::Style => {
                self.styles.set(definition.0, value)?;
                text = self.styles.show(key).unwrap_or(text);
            }
            "search_path" => self.search_path = texts::parse_path(value)?.into(),
            "client_encoding" => self.encoding = Encoding::parse(value).unwrap_or_default(),
            "statement_timeout" => self.statement_timeout = time,
            "spanner.read_staleness" => self.read_staleness = time,
            "lock_timeout" => self.lock_timeout = time,
            "work_mem" if source == Source::Default => self.work_bytes = None,
            "work_mem" => self.work_bytes = bytes_in(&text).map(|it| it as usize),
            TEMP_FILE_LIMIT => self.temporary_bytes = bytes_in(&text),
            "default_transaction_isolation" => self.isolation = parse_isolation(key, &text)?,
            "idle_session_timeout" => self.idle_timeouts[0] = time,
            "idle_in_transaction_session_timeout" => self.idle_timeouts[1] = time,
            "default_transaction_read_only" => self.is_read_only = text == "on",
            REPLICATION_ROLE => self.is_replica = text == "replica",
            "row_security" => self.refuses_policies = text == "off",
            "client_min_messages" => self.hides_notices = text == "warning" || text == "error",
            _ => {}
        }
        self.store(key, text, source)
    }

    fn store(&mut self, key: &str, text: String, source: Source) -> Result<()> {
        let is_new_custom = key.contains('.') && !self.texts.contains_key(key);
        if is_new_custom && self.texts.keys().filter(|it| it.contains('.')).count() >= MAX_CUSTOM {
            fail!(LIMIT_EXCEEDED, "a session has at most {MAX_CUSTOM} custom settings");
        }
        self.texts.insert(key.into(), (text, source));
        Ok(())
    }
}
