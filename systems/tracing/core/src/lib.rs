//! The store of spans, critical paths and the map of services.
#![no_std]
