//! The page of the console with the registrations of all machines.

use node::Handle;
use node::admin::Measure::Replicated;
use node::admin::console::{escape, table};
use node::admin::{Page, Profile};
use replica::{Operation, ReplicatedQuery, ReplicatedReply};
use rpc::binder::{Query, Registration, Reply};

use super::Process;

/// The registrations that get a row.
const SHOWN: usize = 500;

pub const PROFILE: Profile =
    Profile::new(&[("Registrations", Replicated("rpc_registrations"))], &[]);

/// Returns the page. Any client may look registrations up, so it hides nothing.
pub fn page(node: Handle<Process>) -> Page {
    let render = move |_: &str| {
        let node = node.clone();
        Box::pin(async move {
            let read = Operation::LocalRead(ReplicatedQuery::Machine(Query::All));
            match node.call(read, 0).await {
                Ok(ReplicatedReply::Machine(Reply::Found(all))) => list(&all),
                _ => "<p class='error'>The node does not answer.</p>".into(),
            }
        }) as _
    };
    Page { name: "registrations", render: Box::new(render) }
}

fn list(all: &[Registration]) -> String {
    if all.is_empty() {
        return "<h2>Registrations</h2><p class='note'>No server has registered.</p>".into();
    }
    let row = |it: &Registration| {
        let address = it.socket().map_or_else(|| escape(&it.address), |socket| socket.to_string());
        vec![
            it.key.program.to_string(),
            it.key.version.to_string(),
            escape(&it.key.network),
            it.key.host.to_string(),
            address,
            escape(&it.owner),
        ]
    };
    let titles = "#program|#version|netid|machine|address|owner";
    let html = format!("<h2>Registrations</h2>{}", table(titles, all.iter().take(SHOWN).map(row)));
    match all.len().saturating_sub(SHOWN) {
        0 => html,
        rest => format!("{html}<p class='note'>and {rest} more</p>"),
    }
}
