#!/usr/bin/env bash
# Tests a cluster with etcd's Go client and the newest etcdctl, and compares Synod with the newest
# etcd: run.sh [PROGRAM]
set -euo pipefail
synod=$(realpath "${1:-target/release/synod}")
cd "$(dirname "$0")"
if ! command -v go >/dev/null; then
    echo "The tests of etcd's Go client need Go 1.26 or later, so they did not run."
    [ -z "${CI:-}" ] # CI must not skip them.
    exit
fi
work=$(mktemp -d)
"$synod" up --base-port 23890 --data "$work/data" >/dev/null &
trap 'kill $!; wait; rm -rf "$work"' EXIT
ENDPOINTS=127.0.0.1:23890,127.0.0.1:23900,127.0.0.1:23910 go test -count=1 -timeout=3m -vet=off -v .
go build -o "$work/etcd" go.etcd.io/etcd/server/v3
go build -o "$work/etcdctl" go.etcd.io/etcd/etcdctl/v3
go build -o "$work/etcdutl" go.etcd.io/etcd/etcdutl/v3
PATH=$work:$PATH python3 ../tour.py --synod "$synod"
python3 ../flags.py "$synod" "$work/etcd"
python3 ../backups.py --synod "$synod" --etcd "$work"
python3 ../differential.py --synod "$synod" --etcd "$work/etcd" --operations 2000
python3 ../users.py --synod "$synod" --etcd "$work/etcd"
