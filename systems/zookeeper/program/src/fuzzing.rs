//! The entry of the fuzz target: every decoder that faces a socket or a file, and the database
//! behind them.

use std::sync::Arc;

use replica::Machine;
use zookeeper::Database;
use zookeeper::acl::Identity;
use zookeeper::database::{Applied, Batch, Command, Handshake};
use zookeeper::request::Request;
use zookeeper::response::Response;

use crate::keystore::{self, Purpose};
use crate::sasl::{Exchange, Users};
use crate::wire::{Body, Hello, decode_request, encode_response};
use crate::{apache, config, jaas};

/// Passes bytes to the decoder that the first one selects. No input may cause a panic.
pub fn decode(input: &[u8]) {
    let Some((kind, input)) = input.split_first() else { return };
    let text = String::from_utf8_lossy(input);
    match kind % 8 {
        0 => _ = Hello::decode(input),
        1 => _ = apache::snapshot(&[b"ZKSN\0\0\0\x02", input].concat(), 0),
        2 => {
            _ = apache::replay(
                &[&apache::empty_log(), input].concat(),
                &mut apache::Tree::default(),
            )
        }
        3 => config::translate_text(&text),
        4 => {
            let (users, mut exchange) =
                (Users::parse(&text, jaas::SERVER).unwrap_or_default(), Exchange::default());
            _ = (exchange.step(input, &users), exchange.step(input, &users));
        }
        6 => {
            for (password, purpose) in [("secret", Purpose::Identity), ("", Purpose::Trust)] {
                _ = keystore::to_pem(input, password, purpose);
            }
        }
        _ => execute(input),
    }
}

/// Executes frames, each after one byte with its length, and then lets all time pass.
fn execute(mut input: &[u8]) {
    let (mut database, identity) = (Database::default(), Identity::default());
    let handshake = Handshake { session: 0, password: [0; 16], timeout: 1, seen: 0 };
    let Applied::Connected(owner) = database.apply(Command::Connect(handshake), 0) else { return };
    while let Some(&length) = input.split_off_first()
        && let Some(frame) = input.split_off(..usize::from(length))
    {
        let Ok((header, Body::Request(request))) = decode_request(frame) else { continue };
        let outcomes = match request {
            Request::Read(read) => vec![database.read(&read, owner.session, &identity)],
            Request::Reconfigure(wanted) => {
                vec![
                    wanted
                        .changes(&wanted.members, &replica::Directory::default())
                        .map(Response::Changes),
                ]
            }
            Request::Transaction(transaction) => {
                let (identity, transactions) = (identity.clone(), vec![transaction]);
                let batch = Batch { owner, identity, renews: false, time_of_day: 0, transactions };
                let Applied::Executed(results) = database.apply(Command::Batch(Arc::new(batch)), 0)
                else {
                    break;
                };
                results.into_iter().map(|(_, outcome)| outcome).collect()
            }
            _ => continue,
        };
        outcomes.iter().for_each(|outcome| encode_response(&header, 0, outcome, &mut Vec::new()));
    }
    database.apply(Command::Sweep, 1 << 50);
    assert_eq!((database.totals().sessions, database.totals().ephemerals), (0, 0));
    let copy =
        apache::snapshot(&apache::encode_snapshot(&database), 0).expect("The snapshot is valid.");
    assert_eq!(copy.znodes.len() as u64, database.totals().znodes);
}
