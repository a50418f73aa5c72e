//! The grammar of PostgreSQL's dialect of SQL.
