//! Many consensus groups in one process, with one log and shared heartbeats.
