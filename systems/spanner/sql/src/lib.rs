//! PostgreSQL's dialect of SQL, on a transactional map of keys to values.
