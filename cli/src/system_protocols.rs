//! The protocols in the programs of the systems. `synod` does not link them, so it lists them here.

use commands::lab::external::ExternalProtocol;

/// Each protocol with its system, name, description and source.
pub const PROTOCOLS: &[ExternalProtocol] = &[
    ExternalProtocol::new(
        "bayou",
        "bayou",
        "replicas that accept writes offline, and undo and redo them until they converge",
        "Terry, Theimer, Petersen, Demers, Spreitzer, Hauser 1995",
    ),
    ExternalProtocol::new(
        "bigtable",
        "bigtable",
        "the served Bigtable; n0 stands for GFS and the lock service",
        "Chang et al. 2006",
    ),
    ExternalProtocol::new(
        "bigtable",
        "bigtable-fence",
        "the lock, the commit log and the recovery of one tablet",
        "Chang et al. 2006",
    ),
    ExternalProtocol::new(
        "coda",
        "coda",
        "clients that change cached files offline, and reintegrate without losing one",
        "Kistler, Satyanarayanan 1992",
    ),
    ExternalProtocol::new(
        "coda",
        "coda-members",
        "Coda's volume, while an operator adds, removes, wipes and replaces its servers",
        "Kistler, Satyanarayanan 1992",
    ),
    ExternalProtocol::new(
        "dynamo",
        "dynamo",
        "the served Dynamo, while members join, leave and lose their disks",
        "DeCandia and others 2007",
    ),
    ExternalProtocol::new(
        "dynamo",
        "dynamo-consistent",
        "Dynamo's consistent mode: transactions, scripts and expiry over Raft",
        "Schneider 1990; Ongaro, Ousterhout 2014",
    ),
    ExternalProtocol::new(
        "gfs",
        "gfs",
        "the served GFS, on disks that lose power, rot and fill up",
        "Ghemawat, Gobioff, Leung 2003",
    ),
    ExternalProtocol::new(
        "gfs",
        "gfs-lease",
        "the versions and leases of GFS, with a master, two clients and one chunk",
        "Ghemawat, Gobioff, Leung 2003",
    ),
    ExternalProtocol::new(
        "kerberos",
        "kerberos",
        "tickets and authenticators, while an attacker reads, replays and forges messages",
        "Needham, Schroeder 1978; RFC 4120; Dolev, Yao 1983",
    ),
    ExternalProtocol::new(
        "kerberos",
        "kerberos-lockout",
        "logins and guesses at several nodes of a KDC, while the password changes",
        "RFC 4120",
    ),
    ExternalProtocol::new(
        "kerberos",
        "kerberos-members",
        "a KDC's database, while an operator adds, removes, wipes and replaces its nodes",
        "RFC 4120; Schneider 1990",
    ),
    ExternalProtocol::new(
        "kerberos",
        "kerberos-renewal",
        "tickets that are renewed and validated, while principals are removed and restored",
        "RFC 4120",
    ),
    ExternalProtocol::new(
        "mapreduce",
        "mapreduce",
        "jobs whose tasks run again after faults, and whose output appears once",
        "Dean, Ghemawat 2004",
    ),
    ExternalProtocol::new(
        "mapreduce",
        "mapreduce-members",
        "MapReduce's master, while an operator adds, removes, wipes and replaces its nodes",
        "Dean, Ghemawat 2004",
    ),
    ExternalProtocol::new(
        "mesh",
        "mesh",
        "agents of a service mesh: registrations in a store, health checks, and gossip",
        "HashiCorp's Consul; Das, Gupta, Motivala 2002",
    ),
    ExternalProtocol::new(
        "mesh",
        "mesh-locks",
        "keys and locks in a store, whose sessions end with their checks, TTL and agents",
        "HashiCorp's Consul; Burrows 2006",
    ),
    ExternalProtocol::new(
        "mesh",
        "sidecar",
        "the proxy of a service: retries within a budget, circuit breakers and bulkheads",
        "Nygard 2007",
    ),
    ExternalProtocol::new(
        "nfs",
        "nfs",
        "the served gateways and the namespace of GFS, between clients that cache files",
        "Sandberg et al. 1985; RFC 1813",
    ),
    ExternalProtocol::new(
        "nfs",
        "nfs-locks",
        "the leases and byte-range locks that the served gateways keep in GFS",
        "RFC 8881; Gray, Cheriton 1989",
    ),
    ExternalProtocol::new(
        "percolator",
        "percolator",
        "transactions with snapshot isolation, and observers, by clients of Bigtable",
        "Peng, Dabek 2010",
    ),
    ExternalProtocol::new(
        "percolator",
        "stack",
        "Percolator on Bigtable on GFS and etcd, each with its served code",
        "Peng, Dabek 2010",
    ),
    ExternalProtocol::new(
        "rpc",
        "rpc",
        "remote calls that execute at most once, with a bounded cache and restarts",
        "Birrell and Nelson 1984",
    ),
    ExternalProtocol::new(
        "rpc",
        "rpc-binder",
        "the replicated binder, whose nodes join, leave and lose their data",
        "Birrell and Nelson 1984, §2; RFC 1833",
    ),
    ExternalProtocol::new(
        "spanner",
        "spanner",
        "the served Spanner, with ranges that split, merge and move, and members that change",
        "Corbett et al. 2012",
    ),
    ExternalProtocol::new(
        "spanner",
        "spanner-sql",
        "the served SQL sessions on Spanner's nodes, while the schema changes",
        "Corbett et al. 2012",
    ),
    ExternalProtocol::new(
        "spanner",
        "spanner-commit",
        "Spanner's locks, two-phase commit, commit wait and snapshots, on two ranges",
        "Corbett et al. 2012",
    ),
    ExternalProtocol::new(
        "spanner",
        "truetime",
        "a clock that returns an interval, from the median of the nodes' clocks",
        "Corbett et al. 2012",
    ),
    ExternalProtocol::new(
        "tracing",
        "tracing",
        "traces of requests, sampled at the root, and collected out of band",
        "Sigelman et al. 2010",
    ),
    ExternalProtocol::new(
        "zookeeper",
        "zookeeper",
        "the served ZooKeeper, with clients that pipeline, watch, move and fall silent",
        "Hunt, Konar, Junqueira, Reed 2010",
    ),
    ExternalProtocol::new(
        "zookeeper",
        "zookeeper-members",
        "ZooKeeper's database, while an operator adds, removes, wipes and replaces its nodes",
        "Shraer, Reed, Malkhi, Junqueira 2012",
    ),
];

#[cfg(test)]
mod tests {
    use super::PROTOCOLS;

    #[test]
    fn no_protocol_of_a_system_has_the_name_of_a_built_in_one() {
        for protocol in PROTOCOLS {
            assert!(lab::find(protocol.name).is_err(), "{} hides a built-in one", protocol.name);
        }
    }
}
