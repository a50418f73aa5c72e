//! What an operator gives each system, and the request that shows that it works.

/// The programs that the site and the requests need, with their Debian packages.
pub const CLIENTS: &[(&str, &str)] = &[
    ("ip", "iproute2"),
    ("curl", "curl"),
    ("openssl", "openssl"),
    ("etcdctl", "etcd-client"),
    ("redis-cli", "redis-tools"),
    ("psql", "postgresql-client"),
    ("nfs-ls", "libnfs-utils"),
];

/// Creates a directory for each secret of the manifests. One token serves for all.
pub const SECRETS: &str = r#"
    umask 077
    openssl rand -hex 32 >token
    for secret in bigtable-tokens coda-tokens mapreduce-tokens mesh nfs-token tracing-token; do
        mkdir $secret; cp token $secret/token; cp token $secret/gfs-token
    done
    for system in bigtable coda dynamo gfs kerberos mapreduce rpc spanner synod zookeeper; do
        mkdir $system-peers; cp token $system-peers/token
    done
    sh $DEPLOY/store-certificates.sh
    mkdir dynamo-password gfs-users spanner-users kerberos-master-key zookeeper-users
    cp token dynamo-password/password
    echo "Server { org.apache.zookeeper.server.auth.DigestLoginModule required
        user_app=\"$(cat token)\"; };" >zookeeper-users/jaas.conf
    openssl rand -base64 32 >mesh/key
    cp token kerberos-master-key/master.key
    echo "root:supergroup:$(cat token)" >gfs-users/users
    synod-spanner user postgres --users-file spanner-users/users <token"#;

/// A system in `deploy`.
pub struct Service {
    pub name: &'static str,
    /// Whether later systems stand on it.
    pub is_base: bool,
    pub has_manifest: bool,
    /// The service of Kubernetes that takes the request.
    pub host: &'static str,
    /// Lines of the shell that do what the comments of its unit ask for.
    pub unit_setup: &'static str,
    /// Lines of the shell that use the system at `$HOST`. `$KUBERNETES` is set for a manifest.
    pub request: &'static str,
    /// A part of what they print.
    pub answer: &'static str,
}

/// All systems, each after those that it stands on.
pub const SERVICES: &[Service] = &[
    Service {
        unit_setup: r"printf 'dataDir=/var/lib/synod-zookeeper\nclientPort=2181\n' \
            >/etc/synod-zookeeper.cfg",
        request: "echo srvr | curl -sS telnet://$HOST:2181",
        answer: "Mode: ",
        ..Service::named("zookeeper")
    },
    Service {
        request: "[ $KUBERNETES ] && export REDISCLI_AUTH=$(cat token)
            redis-cli -h $HOST set a hello; redis-cli -h $HOST get a",
        ..Service::named("dynamo")
    },
    Service {
        has_manifest: false,
        request: r#"curl -fsS $HOST:7600/read -d "{\"query\": \"SELECT lower('HELLO')\"}""#,
        ..Service::named("bayou")
    },
    Service {
        request: r#"PGPASSWORD=$(cat token) psql -h $HOST -U postgres -c "CREATE TABLE t (a text)" \
            -c "INSERT INTO t VALUES ('hello') RETURNING a""#,
        ..Service::named("spanner")
    },
    Service {
        request: "[ $KUBERNETES ] && port=7111 || port=111
            synod-rpc registrations --binder $(getent hosts $HOST | cut -d' ' -f1):$port",
        answer: "100000",
        ..Service::named("rpc")
    },
    Service {
        unit_setup: "cp token /etc/synod-kerberos.key",
        request: "synod-kerberos principals --endpoints $HOST:8800 --master-key-file token",
        answer: "krbtgt/",
        ..Service::named("kerberos")
    },
    Service {
        request: r#"curl -fsS -H "Authorization: Bearer $(cat token)" $HOST:4318/api/services"#,
        answer: "services",
        ..Service::named("tracing")
    },
    Service {
        is_base: true,
        host: "synod",
        unit_setup: "cp $DEPLOY/single-node.toml /etc/synod.toml",
        request: "export ETCDCTL_ENDPOINTS=$HOST:2379; cd synod-client-tls
            [ $KUBERNETES ] && grep -q synod-tls $DEPLOY/kubernetes.yaml &&
                export ETCDCTL_CACERT=ca.crt ETCDCTL_CERT=tls.crt ETCDCTL_KEY=tls.key
            etcdctl put a hello; etcdctl get a",
        ..Service::named("etcd")
    },
    Service {
        request: r#"ask() { curl -fsS -H "X-Consul-Token: $(cat token)" $HOST:8500/v1/agent/"$@"; }
            ask service/register -X PUT -d '{"Name": "hello", "Port": 1}'; ask services"#,
        ..Service::named("mesh")
    },
    Service {
        is_base: true,
        unit_setup: "echo FLAGS=--users-file=$PWD/gfs-users/users >/etc/default/synod-gfs",
        request: r#"gfs() { synod-gfs "$@" --endpoints $HOST:9870 --token-file token; }
            echo hello >hello; gfs mkdir /shared; gfs put hello /shared; gfs get /shared/hello -"#,
        ..Service::named("gfs")
    },
    Service {
        unit_setup: "echo '/shared 127.0.0.1(rw,insecure)' >exports
            echo FLAGS=--gfs=127.0.0.1:9870 --gfs-token-file=$PWD/token \
                --exports-file=$PWD/exports >/etc/default/synod-nfs",
        request: r#"nfs-cat "nfs://$HOST/shared/hello?nfsport=2049&mountport=2049&version=3""#,
        ..Service::named("nfs")
    },
    Service {
        unit_setup: "cp token /etc/synod-coda.token
            echo FLAGS=--gfs=127.0.0.1:9870 --gfs-token-file=$PWD/token >/etc/default/synod-coda",
        request: "synod-coda backup coda.backup --replace --endpoints $HOST:2432 \
                  --token-file token; ls",
        answer: "coda.backup",
        ..Service::named("coda")
    },
    Service {
        unit_setup: "cp token /etc/synod-mapreduce.token",
        request: "synod-mapreduce run --endpoints $HOST:8088 --token-file token --input hello \
            --output output --mapper cat --reducer cat >/dev/null; cat output/part-*",
        ..Service::named("mapreduce")
    },
    Service {
        is_base: true,
        unit_setup: "echo FLAGS=--gfs=127.0.0.1:9870 --gfs-token-file=$PWD/token \
            --locks=127.0.0.1:2379 >/etc/default/synod-bigtable",
        request: "synod-percolator create hello --bigtable $HOST:8086 --token-file token >/dev/null
            token=--logins-file=token
            grep -q peer-token $DEPLOY/kubernetes-bigtable.yaml && token=--peer-token-file=token
            synod-bigtable tablets --endpoints $HOST:8087 ${KUBERNETES:+$token}",
        ..Service::named("bigtable")
    },
    Service {
        host: "bigtable",
        request: r#"ask() { synod-percolator "$@" --bigtable $HOST:8086 --token-file token; }
            ask transaction 'set hello row column world' >/dev/null; ask get hello row column"#,
        answer: "world",
        ..Service::named("percolator")
    },
];

impl Service {
    const fn named(name: &'static str) -> Service {
        Service {
            name,
            is_base: false,
            has_manifest: true,
            host: name,
            unit_setup: "",
            request: "",
            answer: "hello",
        }
    }

    /// Returns what follows `synod` and `kubernetes` in the names of its files.
    pub fn suffix(&self) -> String {
        if self.name == "etcd" { String::new() } else { format!("-{}", self.name) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::systems::SYSTEMS;
    use crate::workspace::root;

    #[test]
    fn every_system_and_every_manifest_is_run() {
        for system in SYSTEMS {
            let service = SERVICES.iter().find(|it| it.name == system.name).expect(system.name);
            let manifest = root().join(format!("deploy/kubernetes{}.yaml", service.suffix()));
            assert_eq!(service.has_manifest, manifest.exists(), "{}", system.name);
        }
    }
}
