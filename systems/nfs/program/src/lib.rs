//! Exports GFS as NFSv3.
