//! A table store on GFS, behind Google's API of Bigtable.
