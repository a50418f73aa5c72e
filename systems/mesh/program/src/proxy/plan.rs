//! A proxy whose settings are checked, and whose ports are not open yet.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use commands::failure::Failure;
use commands::file;
use mesh_policy::Rules;
use mesh_proxy::{Direction, Protocol, Settings, identity};
use node::tls::Credentials;
use spans::Rate;

use super::agents::Agents;
use super::certificates::Certificates;
use super::config::{Config, RouteConfig, resolve};

/// The source of the settings.
pub enum Source {
    File(PathBuf),
    Flags(Box<Config>),
}

/// The settings with their addresses and certificates.
#[derive(Default)]
pub struct Plan {
    pub listeners: BTreeMap<SocketAddr, Listener>,
    pub agents: Agents,
    pub admin: Option<SocketAddr>,
    pub certificates: Option<Certificates>,
    pub spans: Option<spans::Settings>,
    /// One line for each route.
    pub summary: Vec<String>,
    pub warnings: Vec<String>,
}

/// The plan of one port.
pub struct Listener {
    pub routes: Vec<RoutePlan>,
    pub tls: Option<Arc<Credentials>>,
}

pub struct RoutePlan {
    pub settings: Settings,
    /// The fixed instances. Without them, the agents know the instances.
    pub instances: Option<Vec<SocketAddr>>,
}

impl Source {
    /// Reads the settings as they are now. It blocks while it looks up names.
    pub fn plan(&self) -> Result<Plan, Failure> {
        match self {
            Source::File(path) => {
                let folder = path.parent().unwrap_or(Path::new(""));
                let plan = Config::parse(&file::read(path)?).and_then(|it| Plan::new(&it, folder));
                plan.map_err(|why| file::fail(path, why))
            }
            Source::Flags(config) => {
                config.check().and_then(|()| Plan::new(config, Path::new(""))).map_err(Failure::new)
            }
        }
    }
}

impl Plan {
    /// Returns what the routes at all ports demand of their callers.
    pub fn rules(&self) -> Arc<[Rules]> {
        let rules = self.listeners.values().flat_map(|Listener { routes, tls }| {
            routes.iter().map(|route| route.settings.rules(tls.is_some()))
        });
        rules.collect()
    }

    /// Looks up addresses and reads certificates. Their path is relative to `folder`.
    fn new(config: &Config, folder: &Path) -> Result<Plan, String> {
        let mut plan = Plan {
            agents: Agents::new(config, folder)?,
            admin: config.admin.as_deref().map(resolve).transpose()?,
            ..Plan::default()
        };
        let allowed =
            config.inbound.as_ref().and_then(|it| it.allow.as_deref()).unwrap_or_default();
        let load = |path: &PathBuf| identity::load(&folder.join(path), allowed);
        let (name, tls) = config.certificates.as_ref().map(load).transpose()?.unzip();
        plan.warnings.extend(tls.as_ref().and_then(|credentials| credentials.warning()));
        if let (Some(path), Some(credentials)) = (&config.certificates, &tls) {
            plan.certificates = Some(Certificates::new(folder.join(path), credentials.clone()));
        }
        let own = name.clone().or_else(|| config.inbound.as_ref()?.service.clone());
        if let Some(route) = &config.inbound {
            let mut settings = route.settings(Direction::Inbound)?;
            match name {
                Some(name) if route.service.as_ref().is_some_and(|given| *given != name) => {
                    return Err(format!("the certificate is for {name}, not {}", settings.service));
                }
                Some(name) => settings.service = name,
                None => {}
            }
            plan.add(route, settings, tls.clone())?;
        }
        for route in &config.upstream {
            let mut settings = route.settings(Direction::Outbound)?;
            settings.tls = if config.has_tls(route) { tls.clone() } else { None };
            plan.add(route, settings, None)?;
        }
        plan.spans = config.collector()?.map(|endpoint| spans::Settings {
            endpoint,
            service: own.unwrap_or("proxy".into()),
            instance: plan.listeners.keys().next().map(ToString::to_string).unwrap_or_default(),
            rate: Rate::one_in(config.trace_one_in.unwrap_or(Rate::USUAL)),
        });
        if let Some(admin) = plan.admin.filter(|admin| plan.listeners.contains_key(admin)) {
            return Err(format!("{admin} is both `admin` and the port of a route"));
        }
        Ok(plan)
    }

    /// Adds a route. `tls` is for its port.
    fn add(
        &mut self,
        config: &RouteConfig,
        settings: Settings,
        tls: Option<Arc<Credentials>>,
    ) -> Result<(), String> {
        let address = resolve(config.listen.as_deref().unwrap_or_default())?;
        let instances = config.to.iter().flatten().map(|it| resolve(it));
        let instances = instances.collect::<Result<Vec<_>, _>>()?;
        let service = &settings.service;
        let is_own = |it: &SocketAddr| {
            let is_covered = address.ip().is_unspecified() && it.ip().is_loopback();
            *it == address || is_covered && it.port() == address.port()
        };
        if instances.iter().any(is_own) {
            return Err(format!(
                "{service}: {address} is the proxy itself; listen on another port"
            ));
        }
        if tls.is_none() && !address.ip().is_loopback() {
            self.warnings.push(format!("anyone who reaches {address} can call {service}"));
        }
        let to = config.to.as_ref().map_or("its healthy instances".into(), |to| to.join(", "));
        let mode = if tls.is_some() || settings.tls.is_some() { ", with mutual TLS" } else { "" };
        self.summary.push(format!("{address} leads to {service} at {to}{mode}"));
        let listener =
            self.listeners.entry(address).or_insert(Listener { routes: Vec::new(), tls });
        if !listener.routes.iter().all(|other| can_share(&other.settings, &settings)) {
            return Err(format!("only upstreams of HTTP with different names can share {address}"));
        }
        let instances = config.to.is_some().then_some(instances);
        listener.routes.push(RoutePlan { settings, instances });
        Ok(())
    }
}

/// Returns whether the host of a request can choose between two routes.
fn can_share(one: &Settings, other: &Settings) -> bool {
    let is_named = |route: &Settings| {
        route.direction == Direction::Outbound && route.protocol != Protocol::Tcp
    };
    is_named(one) && is_named(other) && one.service != other.service
}
