//! Definitions of services and checks in JSON.
//!
//! Consul's API writes `DeregisterCriticalServiceAfter`, and its files write
//! `deregister_critical_service_after`. Both are read everywhere. A field that is not supported is
//! refused, unless it is empty: client libraries send every field that they know.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use hyper::Uri;
use hyper::header::{HeaderName, HeaderValue};
use mesh::{Check, CheckDefinition, Health, Instance, Kind, Target};
use serde::de::{self, DeserializeOwned, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

use crate::redirect::has_valid_port;

/// The time limit of a probe whose check names none. It is Consul's.
const USUAL_TIMEOUT: Duration = Duration::from_secs(10);

/// The fields of an object that nothing has taken yet.
pub(super) struct Fields {
    what: &'static str,
    map: Map<String, Value>,
}

/// A value in which no object has a key twice. One of the two would be ignored.
struct Unambiguous;

/// Parses JSON.
pub fn parse(bytes: &[u8]) -> Result<Value, String> {
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    let parsed =
        serde_json::from_slice(bytes).and_then(|Unambiguous| serde_json::from_slice(bytes));
    parsed.map_err(|error| format!("the JSON is invalid: {error}"))
}

/// Parses a time as Go writes it, such as `1m30s`.
pub fn parse_time(text: &str) -> Result<Duration, String> {
    let time = text.parse::<jiff::SignedDuration>().ok().and_then(|it| it.try_into().ok());
    let time = time.or((text == "0").then_some(Duration::ZERO));
    time.ok_or_else(|| format!("{text:?} is not a time such as 500ms, 10s or 1m30s"))
}

/// Returns the instance that an object defines.
pub fn instance(value: Value) -> Result<Instance, String> {
    let mut fields = Fields::new("a service", value)?;
    let service: String = fields.take("Name")?.ok_or("a service needs a Name")?;
    let id = fields.take("ID")?.unwrap_or_else(|| service.clone());
    let mut values = Vec::from_iter(fields.take::<Value>("Check")?);
    values.extend(fields.take::<Vec<Value>>("Checks")?.into_iter().flatten());
    values.retain(|value| !is_empty(value));
    let (count, mut checks) = (values.len(), Vec::new());
    for (number, value) in (1..).zip(values) {
        let suffix = if count > 1 { format!(":{number}") } else { String::new() };
        let mut fields = Fields::new("a check", value)?;
        let name = fields.take("Name")?.unwrap_or(format!("Service '{service}' check"));
        checks.push(check(fields, format!("service:{id}{suffix}"), name)?);
    }
    let mut weights = [1, 1];
    if let Some(value) = fields.take("Weights")? {
        let mut fields = Fields::new("Weights", value)?;
        weights = [fields.take("Passing")?.unwrap_or(1), fields.take("Warning")?.unwrap_or(0)];
        fields.finish()?;
    }
    let mut tagged_addresses = BTreeMap::new();
    for (name, value) in fields.take::<Map<_, _>>("TaggedAddresses")?.unwrap_or_default() {
        let mut fields = Fields::new("a tagged address", value)?;
        tagged_addresses.insert(name, (fields.usual("Address")?, fields.usual("Port")?));
        fields.finish()?;
    }
    let (address, port) = (fields.usual("Address")?, fields.usual("Port")?);
    let (tags, meta, is_from_file) = (fields.usual("Tags")?, fields.usual("Meta")?, false);
    fields.finish()?;
    let instance = Instance {
        id,
        service,
        address,
        port,
        tags,
        meta,
        tagged_addresses,
        weights,
        checks,
        is_from_file,
    };
    instance.validate().map(|()| instance)
}

/// Returns a check that is defined apart from its instance, and the ID of that instance.
pub fn further_check(value: Value) -> Result<(String, Check), String> {
    let mut fields = Fields::new("a check", value)?;
    let instance = fields.take("ServiceID")?.ok_or("a check needs a ServiceID")?;
    let name: String = fields.take("Name")?.ok_or("a check needs a Name")?;
    Ok((instance, check(fields, name.clone(), name)?))
}

/// Returns the result and the output that an instance reports.
pub fn report(value: Value) -> Result<(Health, String), String> {
    let mut fields = Fields::new("a report", value)?;
    let report = (fields.health()?.ok_or("a report needs a Status")?, fields.usual("Output")?);
    fields.finish().map(|()| report)
}

fn check(mut fields: Fields, usual_id: String, name: String) -> Result<Check, String> {
    let id = fields.take("CheckID")?.or(fields.take("ID")?).unwrap_or(usual_id);
    let (notes, health) = (fields.usual("Notes")?, fields.health()?.unwrap_or(Health::Critical));
    let thresholds =
        [fields.usual("SuccessBeforePassing")?, fields.usual("FailuresBeforeCritical")?];
    let deregister_after = fields.time("DeregisterCriticalServiceAfter")?;
    // A probe has no TLS.
    fields.take::<bool>("TLSSkipVerify")?;
    let refuses_redirects = fields.usual("DisableRedirects")?;
    let target = match (fields.take("HTTP")?, fields.take::<String>("TCP")?) {
        (Some(url), None) => Some(http(url, refuses_redirects, &mut fields)?),
        (None, Some(address)) if address.parse::<node::Address>().is_ok() => {
            Some(Target::Tcp(address))
        }
        (None, Some(address)) => return Err(format!("TCP is HOST:PORT, not {address:?}")),
        (None, None) => None,
        (Some(_), Some(_)) => return Err("a check has either HTTP or TCP".into()),
    };
    let (interval, timeout) = (fields.time("Interval")?, fields.time("Timeout")?);
    let kind = match (target, interval, fields.time("TTL")?) {
        (Some(target), Some(interval), None) => {
            Some(Kind::Probe { target, interval, timeout: timeout.unwrap_or(USUAL_TIMEOUT) })
        }
        (None, None, Some(time)) if thresholds.iter().all(|it| *it <= 1) => Some(Kind::Ttl(time)),
        _ => None,
    };
    fields.finish().map_err(|why| format!("{why}. A check uses HTTP, TCP or TTL"))?;
    let kind = kind.ok_or("a check has HTTP or TCP with an Interval, or else only a TTL")?;
    let definition = CheckDefinition { id, name, notes, kind, thresholds, deregister_after };
    Ok(Check { definition, health, output: String::new() })
}

fn http(url: String, refuses_redirects: bool, fields: &mut Fields) -> Result<Target, String> {
    let is_plain = |it: Uri| {
        let has_host = |it: &str| !it.contains('@') && !it.starts_with(':');
        it.scheme_str() == Some("http") && it.authority().is_some_and(|it| has_host(it.as_str()))
    };
    if !url.parse().is_ok_and(is_plain) {
        return Err(format!(
            "HTTP is a URL that begins with http:// and has no user, unlike {url:?}. Check a port \
             of HTTPS with TCP"
        ));
    }
    if !url.parse().is_ok_and(|url| has_valid_port(&url)) {
        return Err(format!("the port of {url:?} is not a number up to 65535"));
    }
    let method: String = fields.take("Method")?.unwrap_or("GET".into());
    method.parse::<hyper::Method>().map_err(|_| format!("{method:?} is not a method of HTTP"))?;
    let mut headers = Vec::new();
    for (name, values) in fields.usual::<BTreeMap<String, Vec<String>>>("Header")? {
        for value in values {
            if name.parse::<HeaderName>().is_err() || value.parse::<HeaderValue>().is_err() {
                return Err(format!("the header {name:?} or its value is invalid"));
            }
            headers.push((name.clone(), value));
        }
    }
    Ok(Target::Http { url, method, headers, body: fields.usual("Body")?, refuses_redirects })
}

impl Fields {
    pub fn new(what: &'static str, value: Value) -> Result<Fields, String> {
        match value {
            Value::Object(map) => Ok(Fields { what, map }),
            _ => Err(format!("{what} is an object in braces")),
        }
    }

    /// Takes a field in any spelling. Null and the empty text count as missing.
    pub fn take<T: DeserializeOwned>(&mut self, name: &str) -> Result<Option<T>, String> {
        let is_same = |key: &&String| key.replace('_', "").eq_ignore_ascii_case(name);
        let keys = Vec::from_iter(self.map.keys().filter(is_same).cloned());
        if let [first, second, ..] = &keys[..] {
            return Err(format!("{} has both {first} and {second}", self.what));
        }
        let value = keys.first().and_then(|key| self.map.remove(key));
        let parsed = value.filter(|it| !it.is_null() && it != "").map(T::deserialize).transpose();
        let plain = |error: serde_json::Error| error.to_string().replace("u16", "0 to 65535");
        parsed.map_err(|error| format!("{} of {} is wrong: {}", keys[0], self.what, plain(error)))
    }

    pub fn finish(self) -> Result<(), String> {
        match self.map.iter().find(|(_, value)| !is_empty(value)) {
            Some((name, _)) => Err(format!("the field {name:?} of {} is not supported", self.what)),
            None => Ok(()),
        }
    }

    fn usual<T: DeserializeOwned + Default>(&mut self, name: &str) -> Result<T, String> {
        self.take(name).map(Option::unwrap_or_default)
    }

    /// Takes a time. A number counts nanoseconds, as in Go.
    fn time(&mut self, name: &str) -> Result<Option<Duration>, String> {
        let time = match self.take::<Value>(name)? {
            None => Duration::ZERO,
            Some(Value::String(text)) => {
                parse_time(&text).map_err(|why| format!("{name}: {why}"))?
            }
            Some(other) => Duration::from_nanos(other.as_u64().ok_or(format!("{name} is a time"))?),
        };
        Ok(Some(time).filter(|time| !time.is_zero()))
    }

    fn health(&mut self) -> Result<Option<Health>, String> {
        let find = |name: String| Health::ALL.into_iter().find(|it| it.name() == name);
        let rule = || "Status is passing, warning or critical".to_string();
        self.take("Status")?.map(|name| find(name).ok_or_else(rule)).transpose()
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(Value::is_null),
        plain => plain.is_null() || plain == false || plain == 0 || plain == "",
    }
}

impl<'de> Deserialize<'de> for Unambiguous {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Unambiguous, D::Error> {
        deserializer.deserialize_any(Unambiguous)
    }
}

macro_rules! accept {
    ($($method:ident($($kind:ty)?))*) => {
        $(fn $method<E>(self $(, _: $kind)?) -> Result<Unambiguous, E> { Ok(self) })*
    };
}

impl<'de> Visitor<'de> for Unambiguous {
    type Value = Unambiguous;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    accept!(visit_unit() visit_bool(bool) visit_i64(i64) visit_u64(u64) visit_f64(f64));
    accept!(visit_str(&str));

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Unambiguous, A::Error> {
        while let Some(Unambiguous) = items.next_element()? {}
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Unambiguous, A::Error> {
        let mut keys = std::collections::BTreeSet::new();
        while let Some((key, Unambiguous)) = fields.next_entry::<String, _>()? {
            if let Some(key) = keys.replace(key) {
                return Err(de::Error::custom(format!("an object has {key:?} twice")));
            }
        }
        Ok(self)
    }
}
