//! Clients and servers of ONC RPC over UDP, TCP and shared memory.
