//! How nodes and commands reach each other: URLs, TLS and addresses, and who can read a node's
//! files. The certificates come from `openssl`, as those of operators do.

mod addresses;
mod certificates;
mod machine;
mod peers;
mod private;
mod schemes;
