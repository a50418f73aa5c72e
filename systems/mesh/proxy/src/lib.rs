//! A sidecar proxy for HTTP/1.1, HTTP/2 and TCP.
