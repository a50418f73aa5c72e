//! Tests of every protocol with the tools of the lab. They form one program, so that the generic
//! code of the tools is compiled only once for each protocol.

mod abd;
mod as_json;
mod ben_or;
mod cap;
mod chandy_lamport;
mod compare;
mod deepen;
mod explore;
mod extremes;
mod flp;
mod link;
mod liveness_stories;
mod page_cache;
mod paxos;
mod phase_king;
mod pinned;
mod registry;
mod replica;
mod rules;
mod seeds;
mod store;
mod stories;
mod symmetry;
mod trial;
mod two_generals;
