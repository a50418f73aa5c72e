//! The settings of a proxy, from a file or from flags.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::Args;
use mesh_policy::{MAX_ATTEMPTS, UNLIMITED};
use mesh_proxy::{Direction, Protocol, Settings, identity};
use serde::Deserialize;

/// The most routes of one proxy. Each that discovers its instances keeps a connection to an agent.
const MAX_ROUTES: usize = 256;

/// The largest buffer for retries. A full bulkhead may hold two for each request.
const MAX_RETRY_BUFFER: usize = 64 << 20;

/// The longest time that is not `none`: a year.
const MAX_TIME: Duration = Duration::from_secs(365 * 24 * 3600);

/// The file of a proxy.
#[derive(Deserialize, Default, Debug)]
#[serde(deny_unknown_fields)]
pub struct Config {
    #[serde(default)]
    pub agents: Vec<String>,
    pub agent_ca_file: Option<PathBuf>,
    pub agent_cert_file: Option<PathBuf>,
    pub agent_key_file: Option<PathBuf>,
    pub admin: Option<String>,
    pub certificates: Option<PathBuf>,
    pub otlp_endpoint: Option<String>,
    pub trace_one_in: Option<u32>,
    pub inbound: Option<RouteConfig>,
    #[serde(default)]
    pub upstream: Vec<RouteConfig>,
}

/// The settings of one route. The file has them with underscores.
#[derive(Args, Deserialize, Default, Debug)]
#[serde(deny_unknown_fields)]
#[group(id = "route", conflicts_with = "config")]
pub struct RouteConfig {
    /// The address on which the proxy accepts calls to the service
    #[arg(long, value_name = "ADDRESS")]
    pub listen: Option<String>,
    /// The name of the service, whose healthy instances the agents know
    #[arg(long, value_name = "NAME")]
    pub service: Option<String>,
    /// Fixed addresses of the instances, instead of agents
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    pub to: Option<Vec<String>>,
    /// What the instances speak: http, http2 or tcp. Clients may speak either HTTP [default: http]
    #[arg(long)]
    protocol: Option<String>,
    /// The time from the end of a request until its response begins. Without it, a request ends 15s
    /// after the agents report its instance as failed [default: none]
    #[arg(long, value_name = "TIME")]
    pub timeout: Option<Time>,
    /// The same for an attempt that another one can follow [default: none]
    #[arg(long, value_name = "TIME")]
    attempt_timeout: Option<Time>,
    /// The time for a connection to an instance [default: 2s]
    #[arg(long, value_name = "TIME")]
    connect_timeout: Option<Time>,
    /// The time for which a body or a tunnel may stand still [default: none while it is quiet; 5m
    /// while one end does not read or the instance has failed, and 1h for tcp]
    #[arg(long, value_name = "TIME")]
    pub idle_timeout: Option<Time>,
    /// How often a read, such as a GET, is retried [default: 2]
    #[arg(long, value_name = "COUNT")]
    retries: Option<u32>,
    /// The retries that a hundred requests add to the budget [default: 20]
    #[arg(long, value_name = "PERCENT")]
    retry_percent: Option<u32>,
    /// The retries that a full budget holds [default: --max-requests]
    #[arg(long, value_name = "COUNT")]
    retry_reserve: Option<u32>,
    /// The bytes of a request, and of a response, that are kept for a retry [default: 262144]
    #[arg(long, value_name = "BYTES")]
    retry_buffer: Option<usize>,
    /// The failures in a row that open the breaker of an instance; 0 for none [default: 5]
    #[arg(long, value_name = "COUNT")]
    breaker_failures: Option<u32>,
    /// The time until an open breaker admits a probe [default: 2s]
    #[arg(long, value_name = "TIME")]
    breaker_pause: Option<Time>,
    /// Refuse requests while every breaker is open, instead of sending them anyway
    #[arg(long)]
    #[serde(default)]
    fail_fast: bool,
    /// The bulkhead: the most requests and tunnels in flight to the service [default: 1024]
    #[arg(long, value_name = "COUNT")]
    max_requests: Option<u32>,
    /// The services that may call an inbound route.
    #[arg(skip)]
    pub allow: Option<Vec<String>>,
    /// The services that may not call it.
    #[arg(skip)]
    deny: Option<Vec<String>>,
    /// Whether CONNECT is passed on.
    #[arg(skip)]
    connect: Option<bool>,
    /// Whether the instances of an upstream have proxies with mutual TLS.
    #[arg(skip)]
    pub tls: Option<bool>,
}

/// A duration with its unit, or `none`.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Time(pub Duration);

impl Config {
    /// Parses and checks a file. It looks up no name and opens nothing.
    pub fn parse(text: &str) -> Result<Config, String> {
        let config: Config = toml::from_str(text).map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            let line = 1 + before.matches('\n').count();
            let source = text.lines().nth(line - 1).unwrap_or_default().trim();
            format!("line {line}, at `{source:.60}`: {}", error.message())
        })?;
        config.check()?;
        Ok(config)
    }

    /// Checks that every setting can be obeyed.
    pub fn check(&self) -> Result<(), String> {
        if !(1..=MAX_ROUTES).contains(&(self.upstream.len() + self.inbound.iter().len())) {
            return Err(format!("write 1 to {MAX_ROUTES} tables [inbound] and [[upstream]]"));
        }
        if self.collector()?.is_none() && self.trace_one_in.is_some() {
            return Err("`trace_one_in` needs the collector's address in `otlp_endpoint`".into());
        }
        if let Some(route) = &self.inbound {
            self.check_inbound(route).map_err(|why| format!("inbound: {why}"))?;
        }
        for (number, route) in (1..).zip(&self.upstream) {
            let name = route.service.clone().filter(|name| identity::check_name(name).is_ok());
            let name = name.unwrap_or_else(|| format!("upstream {number}"));
            self.check_upstream(route).map_err(|why| format!("{name}: {why}"))?;
        }
        Ok(())
    }

    /// Returns where spans go.
    pub fn collector(&self) -> Result<Option<spans::Endpoint>, String> {
        let parsed = self.otlp_endpoint.as_deref().map(str::parse).transpose();
        parsed.map_err(|why| format!("`otlp_endpoint`: {why}"))
    }

    fn check_inbound(&self, route: &RouteConfig) -> Result<(), String> {
        route.settings(Direction::Inbound)?;
        let mut callers = route.allow.iter().chain(&route.deny).flatten();
        callers.try_for_each(|name| identity::check_name(name))?;
        let why = match &route.allow {
            _ if route.to.is_none() => "`to` must have the address of the service",
            _ if route.tls.is_some() => "`certificates` decides about TLS: remove `tls`",
            Some(_) if self.certificates.is_none() => "`allow` needs `certificates`",
            _ if route.deny.is_some() && self.certificates.is_none() => {
                "`deny` needs `certificates`"
            }
            Some(names) if names.is_empty() => "`allow` is empty: name the callers, or remove it",
            _ => return Ok(()),
        };
        Err(why.into())
    }

    fn check_upstream(&self, route: &RouteConfig) -> Result<(), String> {
        route.settings(Direction::Outbound)?;
        let why = match &route.to {
            _ if route.allow.is_some() => "`allow` belongs to [inbound]",
            _ if route.deny.is_some() => "`deny` belongs to [inbound]",
            _ if route.tls == Some(true) && self.certificates.is_none() => {
                "`tls` needs `certificates`"
            }
            None if route.service.is_none() || self.agents.is_empty() => {
                "give the addresses of the instances in `to`, or a `service` and `agents`"
            }
            _ if route.service.is_none() && self.has_tls(route) => {
                "`service` must have the name that the instances' certificates are checked for"
            }
            _ => return Ok(()),
        };
        Err(why.into())
    }

    /// Returns whether an upstream is called with mutual TLS.
    pub fn has_tls(&self, route: &RouteConfig) -> bool {
        route.tls.unwrap_or(self.certificates.is_some())
    }
}

impl RouteConfig {
    /// Returns the settings of the route, without its credentials.
    pub fn settings(&self, direction: Direction) -> Result<Settings, String> {
        let service = self.service.as_deref().unwrap_or("service");
        identity::check_name(service)?;
        let protocol = match self.protocol.as_deref().map(str::to_ascii_lowercase).as_deref() {
            None | Some("http") => Protocol::Http,
            Some("http2" | "grpc") => Protocol::Http2,
            Some("tcp") => Protocol::Tcp,
            Some(other) => return Err(format!("`protocol` is http, http2 or tcp, not {other:?}")),
        };
        self.check(protocol)?;
        let mut settings = Settings::new(service, direction, protocol);
        let policy = &mut settings.policy;
        for (setting, given) in [
            (&mut policy.timeout, self.timeout),
            (&mut settings.failed_timeout, self.timeout),
            (&mut policy.attempt_timeout, self.attempt_timeout),
            (&mut policy.breaker_pause, self.breaker_pause),
            (&mut settings.connect_timeout, self.connect_timeout),
            (&mut settings.idle_timeout, self.idle_timeout),
            (&mut settings.stall_timeout, self.idle_timeout),
        ] {
            *setting = given.map_or(*setting, |time| time.0);
        }
        for (setting, given) in [
            (&mut policy.retries, self.retries),
            (&mut policy.retry_percent, self.retry_percent),
            (&mut policy.retry_reserve, self.retry_reserve.or(self.max_requests)),
            (&mut policy.breaker_failures, self.breaker_failures),
            (&mut policy.max_requests, self.max_requests),
        ] {
            *setting = given.unwrap_or(*setting);
        }
        policy.fail_fast = self.fail_fast;
        if policy.fail_fast && policy.breaker_failures == 0 {
            return Err("`fail_fast` needs breakers: set `breaker_failures` above 0".into());
        }
        settings.retry_buffer = self.retry_buffer.unwrap_or(settings.retry_buffer);
        settings.allows_connect = self.connect.unwrap_or(settings.allows_connect);
        settings.access.allowed = self.allow.clone();
        settings.access.denied = self.deny.clone().unwrap_or_default();
        Ok(settings)
    }

    fn check(&self, protocol: Protocol) -> Result<(), String> {
        let has_retries = self.retries.or(self.retry_percent).or(self.retry_reserve).is_some();
        let has_timeouts = self.timeout.or(self.attempt_timeout).is_some();
        let is_for_http = has_retries || has_timeouts || self.retry_buffer.is_some();
        let problems = [
            (self.listen.is_none(), "`listen` must have an address, such as 127.0.0.1:9000".into()),
            (self.to.as_ref().is_some_and(Vec::is_empty), "`to` has no address".into()),
            (self.max_requests == Some(0), "`max_requests` must be at least 1".into()),
            (self.retry_percent > Some(100), "`retry_percent` is at most 100".into()),
            (
                self.retries >= Some(MAX_ATTEMPTS as u32),
                format!("`retries` must be below {MAX_ATTEMPTS}"),
            ),
            (
                self.retry_buffer > Some(MAX_RETRY_BUFFER),
                format!("`retry_buffer` is at most {MAX_RETRY_BUFFER}"),
            ),
            (
                self.breaker_pause.is_some_and(|pause| pause.0 == UNLIMITED),
                "`breaker_pause` must end: for no breakers, set `breaker_failures` to 0".into(),
            ),
            (
                protocol == Protocol::Tcp && is_for_http,
                "tcp has no requests to time or retry: use `connect_timeout` and `idle_timeout`"
                    .into(),
            ),
        ];
        problems.into_iter().find(|(applies, _)| *applies).map_or(Ok(()), |(_, why)| Err(why))
    }
}

impl FromStr for Time {
    type Err = String;

    fn from_str(text: &str) -> Result<Time, String> {
        if text.trim().eq_ignore_ascii_case("none") {
            return Ok(Time(UNLIMITED));
        }
        let parsed = text.trim().parse::<jiff::SignedDuration>().ok();
        let time = parsed.and_then(|it| Duration::try_from(it).ok());
        let invalid = || format!("write a time such as 250ms, 2s or 5m, or none, not {text:?}");
        time.filter(|time| !time.is_zero() && *time <= MAX_TIME).map(Time).ok_or_else(invalid)
    }
}

impl TryFrom<String> for Time {
    type Error = String;

    fn try_from(text: String) -> Result<Time, String> {
        text.parse()
    }
}

/// Returns the address of `HOST:PORT`. A name is looked up now, and IPv4 is preferred.
pub fn resolve(text: &str) -> Result<SocketAddr, String> {
    let plain = text.trim().trim_start_matches("http://").trim_end_matches('/');
    let invalid = |why: String| format!("{text:?} is no address such as 127.0.0.1:9000: {why}");
    let found = plain.to_socket_addrs().map_err(|error| invalid(error.to_string()))?;
    let first = found.min_by_key(SocketAddr::is_ipv6).filter(|address| address.port() != 0);
    first.ok_or_else(|| invalid("it needs a host, and a port above 0".into()))
}
