//! Google's API of Bigtable: its messages, a server and a client.
