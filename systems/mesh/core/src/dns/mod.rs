//! An authoritative DNS server for the names of services and agents (RFC 1035, 2782 and 6891).
//!
//! | name, before the domain | records |
//! |---|---|
//! | `[TAG.]SERVICE.service` | A, AAAA and SRV of the instances that are not critical |
//! | `_SERVICE._TAG[.service]` | the same; the tag `tcp` selects all (RFC 2782) |
//! | `AGENT.node` | A or AAAA of a member or an external node |
//! | `HEX.addr` | A or AAAA of that address: the target of an SRV record |
//!
//! The name of the datacenter may stand before the domain. Any other domain is refused: the server
//! forwards nothing.
//!
//! A name exists if something is registered at it or below it, healthy or not. Only other names get
//! NXDOMAIN, because a resolver may conclude from it that nothing below exists either (RFC 8020).

mod wire;
mod zone;

pub use zone::{Transport, Zone};
