//! Converts replies to responses.

use store::etcd::{
    DeleteRangeReply, KeyValue, OperationReply, PutReply, RangeReply, Reply, TxnReply,
};

use super::Error;
use super::{etcdserverpb as pb, mvccpb};

/// The header of every response, except for the revision, which comes from the reply.
///
/// In the responses to the operations of a transaction, only the revision is set, as in etcd.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Header {
    /// The id of the cluster.
    pub cluster_id: u64,
    /// The id of the responding node.
    pub member_id: u64,
    /// The current term.
    pub raft_term: u64,
}

impl Header {
    /// Returns the header with a revision of the store, or with 0 if the response does not depend
    /// on the store.
    pub fn at(self, revision: i64) -> pb::ResponseHeader {
        let Self { cluster_id, member_id, raft_term } = self;
        pb::ResponseHeader { cluster_id, member_id, revision, raft_term }
    }

    /// Converts the reply to a range request.
    ///
    /// # Errors
    /// Fails if the store refused the request.
    pub fn range(self, reply: Reply) -> Result<pb::RangeResponse, Error> {
        match reply {
            Reply::Range(reply) => Ok(range_of(self.at(reply.revision), reply)),
            other => Err(error(other)),
        }
    }

    /// Converts the reply to a put request.
    ///
    /// # Errors
    /// Fails if the store refused the request.
    pub fn put(self, reply: Reply) -> Result<pb::PutResponse, Error> {
        match reply {
            Reply::Put(reply) => Ok(put_of(self.at(reply.revision), reply)),
            other => Err(error(other)),
        }
    }

    /// Converts the reply to a delete request.
    ///
    /// # Errors
    /// Fails if the store refused the request.
    pub fn delete_range(self, reply: Reply) -> Result<pb::DeleteRangeResponse, Error> {
        match reply {
            Reply::DeleteRange(reply) => Ok(delete_of(self.at(reply.revision), reply)),
            other => Err(error(other)),
        }
    }

    /// Converts the reply to a transaction request.
    ///
    /// # Errors
    /// Fails if the store refused the request.
    pub fn txn(self, reply: Reply) -> Result<pb::TxnResponse, Error> {
        match reply {
            Reply::Txn(reply) => Ok(txn_of(self.at(reply.revision), reply)),
            other => Err(error(other)),
        }
    }

    /// Converts the reply to a compaction request.
    ///
    /// # Errors
    /// Fails if the store refused the request.
    pub fn compaction(self, reply: Reply) -> Result<pb::CompactionResponse, Error> {
        match reply {
            Reply::Compact(revision) => {
                Ok(pb::CompactionResponse { header: Some(self.at(revision)) })
            }
            other => Err(error(other)),
        }
    }
}

fn error(reply: Reply) -> Error {
    match reply {
        Reply::Refused(error) => error.into(),
        _ => Error::UnexpectedReply,
    }
}

fn range_of(header: pb::ResponseHeader, reply: RangeReply) -> pb::RangeResponse {
    let RangeReply { kvs, more, count, .. } = reply;
    pb::RangeResponse { header: Some(header), kvs: kvs_of(kvs), more, count }
}

fn put_of(header: pb::ResponseHeader, reply: PutReply) -> pb::PutResponse {
    pb::PutResponse { header: Some(header), prev_kv: reply.prev_kv.map(kv_of) }
}

fn delete_of(header: pb::ResponseHeader, reply: DeleteRangeReply) -> pb::DeleteRangeResponse {
    let DeleteRangeReply { deleted, prev_kvs, .. } = reply;
    pb::DeleteRangeResponse { header: Some(header), deleted, prev_kvs: kvs_of(prev_kvs) }
}

fn txn_of(header: pb::ResponseHeader, reply: TxnReply) -> pb::TxnResponse {
    let responses = reply.responses.into_iter().map(operation_of).collect();
    pb::TxnResponse { header: Some(header), succeeded: reply.succeeded, responses }
}

fn operation_of(reply: OperationReply) -> pb::ResponseOp {
    use pb::response_op::Response;
    let at = |revision| Header::default().at(revision);
    let response = match reply {
        OperationReply::Range(reply) => {
            Response::ResponseRange(range_of(at(reply.revision), reply))
        }
        OperationReply::Put(reply) => Response::ResponsePut(put_of(at(reply.revision), reply)),
        OperationReply::DeleteRange(reply) => {
            Response::ResponseDeleteRange(delete_of(at(reply.revision), reply))
        }
        OperationReply::Txn(reply) => Response::ResponseTxn(txn_of(at(reply.revision), reply)),
    };
    pb::ResponseOp { response: Some(response) }
}

fn kvs_of(kvs: Vec<KeyValue>) -> Vec<mvccpb::KeyValue> {
    kvs.into_iter().map(kv_of).collect()
}

/// Converts a key-value pair back.
pub fn kv_from(kv: mvccpb::KeyValue) -> KeyValue {
    let mvccpb::KeyValue { key, value, create_revision, mod_revision, version, lease } = kv;
    KeyValue { key, value, create_revision, mod_revision, version, lease }
}

/// Converts a key-value pair.
pub fn kv_of(kv: KeyValue) -> mvccpb::KeyValue {
    let KeyValue { key, value, create_revision, mod_revision, version, lease } = kv;
    mvccpb::KeyValue { key, create_revision, mod_revision, version, value, lease }
}
