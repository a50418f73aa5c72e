//! The writes of a node that run beside the administrator's, and that no answer may reveal.

use replica::Operation;

use super::calls;
use super::interface::Action;
use crate::account::Modification;
use crate::admin::Request;
use crate::database::{Command, Query, Reply};
use crate::envelope::ADMINISTER;
use crate::kdc::kadmin::Connection;
use crate::kdc::{Exchange, Input, Kdc, Policy, Rotation, Step};
use crate::lab::kadmin::Kadmin;
use crate::lab::realm::{self, Centre, START, after, arrival};
use crate::principal::ADMIN_SERVICE;

/// A chore in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Chore {
    Edit(Box<Exchange>),
    Call(Box<Connection>),
    Rotation(Rotation),
}

type Next = Option<Operation<Command, Query>>;

impl Chore {
    /// Returns the chore with its first operation, if the action is one.
    pub fn begin(kdc: &mut Kdc, id: u64, action: Action) -> Option<(Chore, Next)> {
        let entropy = realm::entropy("chore").child(&[&id.to_be_bytes()]);
        match action {
            Action::Edit(account) => {
                let mut bob = realm::client("bob");
                bob.entropy = entropy;
                // Every copy of the realm has the same key for this service.
                let body = bob.body(ADMIN_SERVICE);
                let login = bob.log_in(&body, realm::key("bob"), after(0));
                let mut copy = Centre::new(Policy::USUAL, None);
                let response = copy.serve(&login.bytes, arrival(0));
                let ticket = login.finish(&response?, None).expect("Bob knows his password.");
                if id % 2 == 1 {
                    let mut kadmin = Kadmin::connect(&mut copy, "bob", &ticket, 0)?;
                    let (procedure, arguments) =
                        calls::set_string(account, "note", &id.to_string());
                    let message = kadmin.message(procedure, &arguments)?;
                    let step = kadmin.connection.begin(kdc, message.into(), START);
                    return Some((Chore::Call(Box::new(kadmin.connection)), operation(step)));
                }
                let string = Some(("note".into(), Some(id.to_string())));
                let change = Modification { string, ..Modification::default() };
                let request = crate::pack(&Request::Modify(account.principal().into(), change));
                let call = bob.call(ADMINISTER, request.into(), &ticket, after(0));
                let (exchange, step) = kdc.begin(call.bytes, arrival(0));
                Some((Chore::Edit(Box::new(exchange)), operation(step)))
            }
            Action::Rotate => {
                let mut rotation = Rotation::new(entropy);
                let first = rotation.resume();
                Some((Chore::Rotation(rotation), Some(first)))
            }
            _ => None,
        }
    }

    /// Returns its next operation, unless it has ended.
    pub fn advance(&mut self, kdc: &mut Kdc, reply: Reply) -> Next {
        match self {
            Chore::Edit(exchange) => operation(kdc.advance(exchange, Input::Reply(reply))),
            Chore::Call(connection) => operation(connection.advance(kdc, Input::Reply(reply))),
            Chore::Rotation(it) => it.advance(kdc, reply).expect("The node has both master keys."),
        }
    }
}

fn operation(step: Step) -> Next {
    match step {
        Step::Execute(operation) => Some(operation),
        _ => None,
    }
}
