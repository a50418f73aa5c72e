//! Tests of the model, and of its contract with the real nodes. They form one program.

mod cluster;
mod contract;
mod examples;
