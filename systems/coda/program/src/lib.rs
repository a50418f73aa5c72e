//! A file system over GFS that goes on working offline.
