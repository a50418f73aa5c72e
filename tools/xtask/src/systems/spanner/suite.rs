//! The programs in `systems/spanner/conformance`: drivers, and comparisons with PostgreSQL.

use std::path::Path;

use anyhow::{Result, ensure};

use super::checks::{SESSION, compare_session};
use super::clients::{client, psql};
use super::cluster::Cluster;
use super::postgres::{self, Postgres};
use crate::install;
use crate::java::Project;
use crate::process::{Run, command};
use crate::steps::{Steps, choose};
use crate::system::SuiteOptions;
use crate::workspace::root;

const FOLDER: &str = "systems/spanner/conformance";
const PSYCOPG: &str = "3.3.11";
const SQLALCHEMY: &str = "2.1.10";

/// A part of the suite. It gets the ports of Synod and of PostgreSQL, whose databases are empty.
type Part = (&'static str, fn([u16; 2]) -> Result<()>);

/// Each driver also runs against PostgreSQL, which shows that its program expects the right things.
const PARTS: &[Part] = &[
    ("psql", |ports| ports.into_iter().try_for_each(session)),
    ("psycopg", |ports| ports.iter().try_for_each(|it| python("drivers/with_psycopg.py", &[*it]))),
    ("sqlalchemy", |ports| {
        ports.iter().try_for_each(|it| python("drivers/with_sqlalchemy.py", &[*it]))
    }),
    ("jdbc", jdbc),
    ("logic", |ports| python("logic.py", &ports)),
    ("differential", |ports| python("differential.py", &ports)),
];

/// Runs the chosen parts, each with new servers.
pub fn run(program: &Path, options: &SuiteOptions) -> Result<()> {
    ensure!(options.run == "." && !options.build_only, "Spanner's suite takes only --package");
    let mut steps = Steps::default();
    for (name, part) in choose(PARTS, |part| part.0, &options.packages)? {
        steps.run(name, || {
            let peer = Postgres::start(&postgres::program("postgres")?)?;
            let cluster = Cluster::start(program, |_| {})?;
            part([cluster.ports[0], peer.port])
        });
    }
    steps.finish()
}

fn session(port: u16) -> Result<()> {
    compare_session(&psql(port)?.arg("-f").arg(root().join(SESSION)).read()?)
}

/// Runs a script with ports as its arguments. It can import psycopg and SQLAlchemy.
fn python(script: &str, ports: &[u16]) -> Result<()> {
    let python = install::python_with("sqlalchemy", SQLALCHEMY)?;
    let words = format!("-m pip install -q --disable-pip-version-check psycopg[binary]=={PSYCOPG}");
    command(&python, &words).read()?;
    let mut run = client(python, &format!("-B {FOLDER}/{script}"), ports[0]);
    run.current_dir(root()).args(ports.iter().map(u16::to_string)).run()
}

fn jdbc(ports: [u16; 2]) -> Result<()> {
    let classes = tempfile::tempdir()?;
    let mut java = Project::build(&[Project("systems/spanner/conformance/jdbc")], classes.path())?;
    java.arg("Jdbc").args(ports.map(|port| port.to_string())).run()
}
