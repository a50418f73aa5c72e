//! The client of the store.

use mesh::store::{Answer, Client, Pair, Removal, Step, Value};
use mesh::{StoreRequest, StoreResponse};

/// Removes an agent whose guard was 7, and is `guard` after the first node has timed out.
fn remove_after_a_timeout(guard: u64) -> Result<bool, String> {
    let mut removal = Removal::new("a".into(), 7, 3);
    let mut result = removal.advance(Answer::Failed("timeout".into()));
    while result.is_none() {
        let matches = removal.transaction().1.guard == Some(guard);
        result =
            removal.advance(if matches { Answer::Committed(9, vec![]) } else { Answer::Refused });
    }
    result.unwrap()
}

#[test]
fn a_removal_whose_response_was_lost_is_a_success_and_one_after_a_return_is_none() {
    assert_eq!([7, 0, 8].map(remove_after_a_timeout), [Ok(true), Ok(true), Ok(false)]);
}

#[test]
fn an_unreadable_instance_fails_its_own_agent_and_is_skipped_by_others() {
    let value = Value::Unreadable("format 2".into());
    let pair = Pair { agent: "a".into(), id: "web".into(), revision: 3, value, created: 3 };
    let [claim, read] = [StoreRequest::Claim, StoreRequest::Follow(None)].map(|request| {
        let mut client = Client::new("a".into(), 3, None);
        client.begin(request);
        client.advance(Answer::Committed(3, vec![]));
        client.advance(Answer::Committed(4, vec![pair.clone()]))
    });
    assert_eq!(claim, Step::Fail(StoreResponse::Failed("format 2".into())));
    let Step::Respond(StoreResponse::Snapshot(4, changes)) = read else { panic!("{read:?}") };
    assert_eq!(changes[0].instance, None);
}
