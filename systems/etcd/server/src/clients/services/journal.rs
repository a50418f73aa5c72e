//! The method by which a continuous backup reads the log. etcd has none like it.
//!
//! Its request is a [`Question`], and its responses are the pieces of the answer. Each is wrapped
//! as a `google.protobuf.BytesValue`.

use bytes::Bytes;
use futures_util::Stream;
use replica::journal::Question;
use tonic::{Request, Status};

use crate::clients::shared::EtcdService;

/// The memory in bytes that a piece usually takes with its message.
const PIECE_BYTES: usize = 1 << 20;

impl EtcdService {
    /// Answers the question of a continuous backup.
    pub(crate) async fn read_journal(
        &self,
        request: Request<Bytes>,
    ) -> Result<impl Stream<Item = Result<Bytes, Status>> + Send + use<>, Status> {
        let order = self.order();
        if order.is_byzantine() {
            return Err(Status::failed_precondition(format!(
                "--order {order} has no continuous backups, because no single node is trusted. \
                 Save ordinary backups"
            )));
        }
        // This is also the linearizable read that makes a capture current.
        self.check_current_root(&request).await?;
        let question: Question = postcard::from_bytes_exact(request.get_ref()).map_err(|_| {
            Status::invalid_argument("this node does not know the question. Upgrade it")
        })?;
        let mut capture = self.capture().await?;
        if let Some(update) = capture.upkeep(question) {
            self.update(update).await?;
            capture = self.capture().await?;
        }
        Ok(self.paced(PIECE_BYTES, capture.answer(question).map(Ok)))
    }
}
