# The deployment and the client of each system, for rounds.sh. All connections have TLS, with the
# certificates of the worked deployment.
#
#   NAME_deploy                 starts the cluster, and waits until it takes records
#   NAME_is_ready NODE          asks the node's probe
#   NAME_write NODE KEY VALUE   succeeds only if the node acknowledges the write
#   NAME_read NODE              prints `KEY VALUE` for at least the stored keys of its input

# A client of a guest without power gets no reset, so only this limit ends its request.
REQUEST_SECONDS=10
# The limit for reading all records.
READ_SECONDS=300
# An emulated guest on a busy machine stalls for longer than the nodes' default timeouts.
ELECTION_MILLISECONDS=3000

ca=$HOME/secrets/ca.crt
certificate=$HOME/secrets/ops/tls.crt
key_file=$HOME/secrets/ops/tls.key

probe() {
    curl -sS --fail-with-body --max-time $REQUEST_SECONDS "$@"
}

# extend_unit NODE NAME LINE...: adds the lines to the system's unit, as the file NAME.conf.
extend_unit() {
    printf '%s\n' '[Service]' "${@:3}" |
        ssh "$1" "install -D -m 644 /dev/stdin /etc/systemd/system/$unit.service.d/$2.conf"
}

# start_like_spanner CLIENT_PORT SETTING...: follows the page's "Start the nodes", without `rejoin`.
# The nodes also get the file secrets/$unit.logins.
start_like_spanner() {
    local port=$1 dir=/var/lib/$unit members='' node position=0
    for node in $nodes; do
        members+="\"$node:$port/$node:$((port + 1))\", "
    done
    cat >settings.toml <<END
cluster = "$(openssl rand -hex 8)"
members = [$members]
admin = "0.0.0.0:$((port + 2))"
election-timeout = $ELECTION_MILLISECONDS
cert-file = "$dir/tls.crt"
key-file = "$dir/tls.key"
peer-cert-file = "$dir/tls.crt"
peer-key-file = "$dir/tls.key"
peer-trusted-ca-file = "$dir/ca.crt"
$(printf '%s\n' "${@:2}")
END
    for node in $nodes; do
        ssh "$node" mkdir -m 700 "$dir"
        scp settings.toml secrets/{ca.crt,"$unit.logins"} secrets/"$node"/* "$node:$dir"
        ssh "$node" "echo node = $position >>$dir/settings.toml &&
            echo FLAGS=--config-file $dir/settings.toml >/etc/default/$unit &&
            systemctl enable --quiet --now --no-block $unit"
        position=$((position + 1))
    done
    await_cluster
}

# Spanner follows the page itself, which also sets the variables of psql.

spanner_deploy() {
    local node
    for node in $nodes; do
        extend_unit "$node" timers Environment=SYNOD_SPANNER_ELECTION_TIMEOUT=$ELECTION_MILLISECONDS
    done
    source spanner.sh
    trap - ERR
    psql -c "CREATE TABLE records (key text PRIMARY KEY, value text)"
}

spanner_is_ready() {
    probe "$1:5434/readyz" && probe "$1:5434/metrics" | grep -x 'synod_ranges_short 0'
}

spanner_write() {
    timeout $REQUEST_SECONDS psql -h "$1" -c "INSERT INTO records VALUES ('$2', '$3')"
}

spanner_read() {
    timeout $READ_SECONDS psql -h "$1" -At -F ' ' -c "SELECT key, value FROM records"
}

# etcd follows the package's example of a cluster, with one CA for clients and peers.

etcd_deploy() {
    local node
    for node in $nodes; do
        sed -e "s|^name = .*|name = \"$node\"|" -e "/advertise/ s|a.example.com|$node|" \
            -e 's|a=https://a.example.com|db1=https://db1|' \
            -e 's|b=https://b.example.com|db2=https://db2|' \
            -e 's|c=https://c.example.com|db3=https://db3|' \
            /usr/share/doc/synod/deploy/synod.toml >synod.toml
        echo "election-timeout = $ELECTION_MILLISECONDS" >>synod.toml
        install -d -m 700 synod
        tee synod/{ca,peer-ca}.crt <"$ca" >/dev/null
        tee synod/{node,peer}.crt <"secrets/$node/tls.crt" >/dev/null
        tee synod/{node,peer}.key <"secrets/$node/tls.key" >/dev/null
        scp -rp synod.toml synod "$node:/etc"
        extend_unit "$node" tls LoadCredential=tls:/etc/synod
        ssh "$node" systemctl enable --quiet --now --no-block synod
    done
    await_cluster
}

etcd_is_ready() {
    probe --cacert "$ca" --cert "$certificate" --key "$key_file" "https://$1:2379/readyz"
}

# etcd_call SECONDS NODE ARGUMENT...
etcd_call() {
    etcdctl --cacert "$ca" --cert "$certificate" --key "$key_file" \
        --dial-timeout "$1s" --command-timeout "$1s" --endpoints "https://$2:2379" "${@:3}"
}

etcd_write() {
    etcd_call $REQUEST_SECONDS "$1" put "$2" "$3"
}

etcd_read() {
    etcd_call $READ_SECONDS "$1" get --prefix db | paste -d ' ' - -
}

dynamo_deploy() {
    local settings=("requirepass-file = \"/var/lib/$unit/$unit.logins\"")
    [ "$system" != dynamo ] || settings+=("leaderless = true")
    REDISCLI_AUTH=$(openssl rand -hex 16 | tee "secrets/$unit.logins")
    export REDISCLI_AUTH
    start_like_spanner 6379 "${settings[@]}"
}

dynamo_is_ready() {
    probe "$1:6381/readyz"
}

dynamo_write() {
    local reply
    reply=$(timeout $REQUEST_SECONDS redis-cli -e --tls --cacert "$ca" -h "$1" SET "$2" "$3") &&
        [ "$reply" = OK ]
}

dynamo_read() {
    local keys
    keys=$(cat)
    timeout $READ_SECONDS xargs -n 100 redis-cli -e --tls --cacert "$ca" -h "$1" MGET <<<"$keys" |
        paste -d ' ' <(echo "$keys") -
}

# A record of GFS is a file.

gfs_deploy() {
    gfs_token=$(openssl rand -hex 16)
    echo "ops::$gfs_token" >"secrets/$unit.logins"
    start_like_spanner 9870 "users-file = \"/var/lib/$unit/$unit.logins\"" 'superuser = "ops"'
}

gfs_is_ready() {
    probe "$1:9872/readyz"
}

gfs_call() {
    curl -sS --cacert "$ca" --oauth2-bearer "$gfs_token" "$@"
}

gfs_write() {
    local status
    status=$(printf %s "$3" | gfs_call --max-time $REQUEST_SECONDS --fail -T - -o /dev/null \
        -w '%{http_code}' "https://$1:9870/webhdfs/v1/$2?op=CREATE&data=true") &&
        [ "$status" = 201 ]
}

# Only a missing file, with the status 404, is an error that counts as a response.
gfs_read() {
    local keys
    keys=$(cat)
    sed "s|.*|url = https://$1:9870/webhdfs/v1/&?op=OPEN\&data=true|" <<<"$keys" |
        gfs_call --max-time $READ_SECONDS --fail-early --config - -w ' %{http_code}\n' >responses &&
        ! grep -vE ' (200|404)$' responses >&2 &&
        sed 's/ 200$//' responses | paste -d ' ' <(echo "$keys") -
}
