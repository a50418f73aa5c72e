//! The names of the procedures of version 3, for traces.

const PROCEDURES: &str = "NULL GETATTR SETATTR LOOKUP ACCESS READLINK READ WRITE CREATE MKDIR \
    SYMLINK MKNOD REMOVE RMDIR RENAME LINK READDIR READDIRPLUS FSSTAT FSINFO PATHCONF COMMIT";

/// Returns the name of a procedure.
pub fn procedure_name(procedure: u32) -> &'static str {
    PROCEDURES.split(' ').nth(procedure as usize).unwrap_or("UNKNOWN")
}
