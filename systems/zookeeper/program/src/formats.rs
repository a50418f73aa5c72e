//! Raises the format of a database that is new, or that an earlier release has written.

use commands::system::raise_format;
use node::request_queue::RequestError;
use replica::{Operation, ReplicatedCommand};
use zookeeper::database::{Command, FORMAT};

use crate::front::Front;

/// Returns once the database has the current format.
pub async fn upgrade(front: &Front) {
    raise_format(&front.node, FORMAT, || raise(front)).await;
}

async fn raise(front: &Front) -> Result<(), RequestError> {
    for (format, command) in [(3, Command::Upgrade), (4, Command::SkipAnyVersion)] {
        let overview = front.inspect().await.ok_or(RequestError::Unknown)?;
        if overview.format >= Some(format) {
            continue;
        }
        // Only the leader proposes it, so that the log has each command once.
        if !front.leads() {
            return Err(RequestError::Unknown);
        }
        let operation = Operation::Update(ReplicatedCommand::Machine(command));
        front.node.call(operation.into(), 0).await?;
    }
    Ok(())
}
