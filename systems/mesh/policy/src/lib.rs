//! The decisions of the proxy: balancing, timeouts, retries, breakers and bulkheads.
#![no_std]
