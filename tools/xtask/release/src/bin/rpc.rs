//! A server and a client, as the page of RPC shows them.

use std::error::Error;

use rpc_runtime::{CallError, Caller, Client, Refusal, Server, Transport};
use stubs::{Term, counter};

mod stubs {
    include!(concat!(env!("OUT_DIR"), "/counter_types.rs"));
    include!(concat!(env!("OUT_DIR"), "/counter_stubs.rs"));
}

struct Counter;

impl counter::Server for Counter {
    fn add(&self, _: &Caller, term: Term) -> Result<i64, Refusal> {
        term.value.checked_add(1).ok_or(Refusal::SystemError)
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let binder = "127.0.0.1:7111".parse()?;
    let server = Server::new(vec![counter::service(Counter)])?;
    let tcp = server.listen_tcp("127.0.0.1:0".parse()?)?;
    server.register(&tcp, binder)?;

    let found = Client::find(binder, counter::PROGRAM, counter::VERSION, Transport::Tcp)?;
    match counter::Client(found).add(&Term { value: 5 }) {
        Ok(sum) => println!("{sum}"),
        Err(CallError::NotExecuted(why)) => println!("safe to retry: {why}"),
        Err(CallError::Unknown(why)) => println!("read the counter before you retry: {why}"),
    }
    Ok(())
}
