//! The agent of the mesh: members, health and the catalogue, as a deterministic process.
#![no_std]
