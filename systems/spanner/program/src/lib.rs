//! A sharded SQL database with externally consistent transactions, behind PostgreSQL's protocol.
