# Runs on `ops`: deploys each system on the guests, cuts their power under load, and checks every
# acknowledged write. The arguments are the number of rounds, `sync` or `no-sync`, and the systems.
#
# A record is a key and a random value. SYSTEM/NODE.acknowledged has those that NODE has
# acknowledged, one in each line.
set -euo pipefail
rounds=$1
syncs=$2
shift 2
source systems.sh

# The writes that each running node must acknowledge before a cut, and again after it.
WRITES=25
# In hexadecimal, a value spans two pages of 4 KiB.
VALUE_BYTES=2500
# The limit of each wait. Three emulated guests may have to share one core.
WAIT_SECONDS=600

fail() {
    echo "$*" >&2
    exit 1
}

# await EVENT COMMAND...: repeats the command until it succeeds.
await() {
    local deadline=$((SECONDS + WAIT_SECONDS))
    until "${@:2}" >attempt 2>&1; do
        [ $SECONDS -lt $deadline ] || fail "Waited in vain until $1. $(tail -n 5 attempt)"
        sleep 0.5
    done
}

# power on|off GUEST...
power() {
    echo "$*" >&4
    read -r <&5
}

boot() {
    local node
    power on "$@"
    for node; do
        await "$node admits logins" ssh -o ConnectTimeout=10 "$node" true
    done
}

await_cluster() {
    local node
    for node in $nodes; do
        await "$system is ready on $node" "${client}_is_ready" "$node"
    done
}

# Writes new records at a node, until the file `stop` exists.
write_records() {
    local node=$1 number=0 key value
    until [ -e stop ]; do
        number=$((number + 1))
        key=$node-$cuts-$number
        value=$(openssl rand -hex $VALUE_BYTES)
        if "${client}_write" "$node" "$key" "$value" >/dev/null 2>>"$system/$node.errors"; then
            echo "$key $value" >>"$system/$node.acknowledged"
        else
            sleep 0.2
        fi
    done
}

has_acknowledged() {
    tail -n 1 "$system/$1.errors"
    [ "$(wc -l <"$system/$1.acknowledged")" -ge "$2" ]
}

# Waits until each of the nodes has acknowledged further writes.
await_writes() {
    local node
    local -A before
    for node; do
        before[$node]=$(wc -l <"$system/$node.acknowledged")
    done
    for node; do
        await "$node acknowledges writes" has_acknowledged "$node" $((before[$node] + WRITES))
    done
}

# The control shows that a cut loses the page cache: of two new files, only the synced one survives.
check_control() {
    ssh "$1" "test -s synced-$system-$cuts" || fail "$1 has lost a synced file."
    ssh "$1" "test ! -s unsynced-$system-$cuts" || fail "The cut has not lost the cache of $1."
}

read_records() {
    "${client}_read" "$1" <"$system/keys" >"$system/$1.read"
}

# A read is repeated only if it fails. A response that lacks a record is final.
check_records() {
    local node lost
    sort "$system"/*.acknowledged >"$system/expected"
    cut -d ' ' -f 1 "$system/expected" >"$system/keys"
    for node in $nodes; do
        await "$node returns the records" read_records "$node"
        sort "$system/$node.read" | comm -23 "$system/expected" - >"$system/$node.lost"
        lost=$(wc -l <"$system/$node.lost")
        [ "$lost" = 0 ] || fail "$system: $lost of $(wc -l <"$system/keys") acknowledged writes" \
            "are missing or wrong at $node, such as $(head -n 1 "$system/$node.lost" | cut -c -40)."
    done
}

# Cuts the power of the guests under load, boots them, and checks the cluster.
cut_power() {
    local node writer writers=() survivors=() began
    cuts=$((cuts + 1))
    # This comes before the load, because a sync also flushes the node's writes to the drive.
    for node; do
        ssh "$node" "echo control >synced-$system-$cuts && sync synced-$system-$cuts ."
    done
    rm -f stop
    for node in $nodes; do
        touch "$system/$node".{acknowledged,errors}
        write_records "$node" &
        writers+=($!)
        [[ " $* " = *" $node "* ]] || survivors+=("$node")
    done
    await_writes $nodes
    for node; do
        ssh "$node" "echo control >unsynced-$system-$cuts"
    done
    power off "$@"
    await_writes "${survivors[@]}"
    touch stop
    for writer in "${writers[@]}"; do
        wait "$writer"
    done

    began=$SECONDS
    boot "$@"
    await_cluster
    local outage=$((SECONDS - began))
    check_records
    for node; do
        check_control "$node"
        # With `rejoin`, a node that has damaged its log would come back too, as a new member.
        ssh "$node" "! find /var/lib/$unit/ -name 'old-*' | grep ." || fail "$node has rejoined."
    done
    echo "$system: cut $*; ready $outage s after power-on;" \
        "all $(wc -l <"$system/keys") acknowledged writes are at every node"
}

export LC_ALL=C
boot db1 db2 db3
source install.sh
trap - ERR
read -ra guests <<<"$nodes"
for system; do
    client=${system%-consistent}
    unit=synod-$client
    [ "$system" != etcd ] || unit=synod
    cuts=0
    mkdir "$system"
    if [ "$syncs" = no-sync ]; then
        for node in $nodes; do
            # The node's fsync and fdatasync return success at once.
            extend_unit "$node" no-sync SystemCallFilter= 'SystemCallFilter=~fsync:0 fdatasync:0'
        done
    fi
    "${client}_deploy"
    # Neither scp nor systemctl syncs the files that it writes.
    for node in $nodes; do
        ssh "$node" sync
    done
    for ((round = 0; round < rounds; round++)); do
        cut_power "${guests[round % ${#guests[@]}]}"
        cut_power "${guests[@]}"
    done
    for node in $nodes; do
        ssh "$node" "systemctl disable --quiet --now $unit && rm -r /var/lib/{,private/}$unit"
    done
done
