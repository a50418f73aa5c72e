//! A key distribution centre for Kerberos 5, replicated by consensus.
