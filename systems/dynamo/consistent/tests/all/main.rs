//! Tests of the consistent mode. They form one program, which is linked once.

mod costs;
mod store;

pinned::tests!(dynamo_consistent::lab::entries());
