//! A master and a worker within one command.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use commands::failure::Failure;
use mapreduce::Master;
use mapreduce::interface::Profile;
use mapreduce::names::WorkerId;
use node::request_queue::lock;
use replica::{Machine, Operation};
use tempfile::TempDir;

use crate::driver::{Driver, Jobs, Setup};
use crate::net::connection::Dialer;
use crate::net::token::Token;
use crate::net::wire::MasterCall;
use crate::storage::Storage;
use crate::task::context::private_folder;
use crate::task::shuffle::Peers;

/// The address of the worker, in messages.
const ADDRESS: &str = "this machine";

/// Both. Dropping it ends the worker and deletes its files.
pub struct Local {
    pub master: MasterCall,
    pub token: Token,
    driver: Option<Driver>,
    _scratch: TempDir,
}

impl Local {
    pub fn start(storage: Storage, slots: u32, is_verbose: bool) -> Result<Local, Failure> {
        let scratch = private_folder("synod-mapreduce-", &std::env::temp_dir()).map_err(|it| {
            Failure::new(format!("cannot create a temporary directory: {it}; set TMPDIR"))
        })?;
        let (state, start) = (Mutex::new(Master::default()), Instant::now());
        let master: MasterCall = Arc::new(move |operation| {
            Ok(match operation {
                Operation::Update(it) => lock(&state).apply(it, start.elapsed().as_millis() as u64),
                Operation::Read(it) | Operation::LocalRead(it) => lock(&state).query(&it),
            })
        });
        // Nothing applies the master's due commands, so the only worker is never lost.
        let (address, host, token) = (ADDRESS.to_string(), String::new(), Token::ephemeral());
        let dialer = Dialer { token: token.clone(), tls: None };
        let driver = Driver::start(Setup {
            peers: Peers { own: address.clone(), dialer, timeout: Duration::ZERO }.into(),
            profile: Profile { id: WorkerId(0), address, host, slots, timeout: 10_000 },
            master: master.clone(),
            storage,
            scratch: scratch.path().into(),
            jobs: Jobs::default(),
            is_master_remote: false,
            is_verbose,
        });
        Ok(Local { master, token, driver: Some(driver), _scratch: scratch })
    }
}

impl Drop for Local {
    fn drop(&mut self) {
        self.driver.take().into_iter().for_each(Driver::stop);
    }
}
