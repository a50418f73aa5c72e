#!/bin/sh
# Tests the binder at port 111 with rpcinfo, with the C programs in the current folder, and beside
# rpcbind. `cargo xtask conformance rpc` runs it in namespaces of its own, whose end stops all servers.
set -eu
synod=$1
[ $$ = 1 ] || { echo "Run this with cargo xtask conformance rpc." >&2; exit 2; }
ip link set lo up
# The C library asks the machine's own rpcbind first, at a socket in this folder.
mount -t tmpfs none /run

await() {
    for _ in $(seq 600); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done
    "$@"
}
expect() {
    text=$1
    shift
    output=$("$@" 2>&1) || true
    echo "$output" | grep -Eq "$text" || { echo "$* lacks '$text': $output" >&2; exit 1; }
    echo "ok: $*"
}

# One node holds no election that could fail a call.
"$synod" serve --data /run/binder --listen 127.0.0.1:111/127.0.0.1:112 >/dev/null 2>&1 &
binder=$!
await "$synod" registrations --binder 127.0.0.1:111
"$synod" example serve --listen 127.0.0.1:4000 --binder 127.0.0.1:111 >/dev/null &
await rpcinfo -u 127.0.0.1 536870913 1

expect '536870913 +1 +tcp +4000' rpcinfo -p 127.0.0.1
expect '536870913 +1 +tcp +4000' rpcinfo -p
expect '536870913 +1 +udp +127.0.0.1.15.160' rpcinfo 127.0.0.1
expect '100000 +[234],[234],[234] ' rpcinfo -s 127.0.0.1
expect 'inet/tcp/cots_ord +127.0.0.1.15.160' rpcinfo -l 127.0.0.1 536870913 1
expect 'version 1 ready' rpcinfo -t 127.0.0.1 536870913
expect 'version 4 ready' rpcinfo -T udp 127.0.0.1 100000
expect 'low version = 1, high version = 1' rpcinfo -T tcp 127.0.0.1 536870913 2
expect 'not registered' rpcinfo -T tcp 127.0.0.1 7 1
expect '^1099511627774$' ./client check tcp
expect '^2199023255548$' ./client check udp

# Another address of this machine stands for another machine.
ip address add 192.0.2.1/32 dev lo
"$synod" serve --data /run/other --listen 192.0.2.1:111/127.0.0.1:122 --admin 127.0.0.1:123 \
    >/dev/null 2>&1 &
other=$!
await "$synod" registrations --binder 192.0.2.1:111
expect 'does not allow this caller' timeout 60 "$synod" example serve --binder 192.0.2.1:111
expect 'version 2 ready' rpcinfo -u 192.0.2.1 100000 2

./server 4001 register &
await sh -c 'rpcinfo -p 127.0.0.1 | grep "tcp *4001"'
expect '^3$' "$synod" example add 5 -2 --binder 127.0.0.1:111
expect '^10$' "$synod" example add 7 --udp --binder 127.0.0.1:111

# A namespace of users has only one user.
if grep -q 4294967295 /proc/self/uid_map; then
    cp "$(command -v rpcinfo)" /run/rpcinfo
    expect 'Could not delete' setpriv --reuid 4000 /run/rpcinfo -d 536870913 1
    expect '536870913 +1 +tcp +4001' rpcinfo -p 127.0.0.1
fi

./client random >ours
kill $binder $other
wait $binder $other
# rpcbind changes its user, which a namespace of users does not allow.
if grep -q 4294967295 /proc/self/uid_map; then
    mkdir /run/rpcbind
    sh "$(dirname "$0")/rpcbind-user.sh"
    rpcbind -f -i &
    await rpcinfo -p 127.0.0.1
    ./client random >theirs
    diff theirs ours
    echo "ok: $(wc -l <ours) random changes have the same results in rpcbind"
    "$synod" example serve --binder 127.0.0.1:111 >/dev/null &
    await rpcinfo -u 127.0.0.1 536870913 1
    expect '^4$' "$synod" example add 4 --binder 127.0.0.1:111
else
    echo "SKIPPED: calls of another user, and the comparison with rpcbind, need root"
    [ -z "${SYNOD_NO_SKIPS:-}" ]
fi
