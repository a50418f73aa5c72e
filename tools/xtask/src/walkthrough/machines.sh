# Prepares the network and the root directories of the worked deployment's machines, from the image
# $1. The files in MACHINE/changes lie over the image. The script that sources this one boots the
# machines, and defines `show_logs`, which runs after a failure.
set -euo pipefail
[ $$ = 1 ] || { echo "This script needs namespaces of its own: see cargo xtask walkthrough."; exit 2; }
image=$1
machines=(ops db1 db2 db3)
declare -A addresses=([ops]=10.0.0.10 [db1]=10.0.0.11 [db2]=10.0.0.12 [db3]=10.0.0.13)

mount -t tmpfs none /run
mount -t tmpfs none /sys/fs/cgroup
mount -t cgroup2 none /sys/fs/cgroup
groups=$(mktemp -d /sys/fs/cgroup/synod-XXXXXX)

# Runs a line of the shell in a container, as root after a login.
on() {
    local init
    init=$(head -1 "$groups/$1/payload/init.scope/cgroup.procs") &&
        nsenter --all --target "$init" env -i HOME=/root PATH=/usr/sbin:/usr/bin bash -c "cd; $2"
}

# Boots the named machines as containers, and waits until they admit logins.
boot_containers() {
    local machine deadline=$((SECONDS + 90))
    for machine; do
        ip netns add "$machine"
        ip link add "to-$machine" up master lan type veth peer name eth0 netns "$machine"
        ip -n "$machine" address add "${addresses[$machine]}/24" dev eth0
        ip -n "$machine" link set eth0 up
        ip -n "$machine" link set lo up
        mkdir "$groups/$machine"
        (
            echo 0 >"$groups/$machine/cgroup.procs"
            exec systemd-nspawn --boot --directory "$machine/root" --machine "$machine" \
                --register=no --keep-unit --resolv-conf=off --link-journal=no --console=read-only \
                --network-namespace-path "/run/netns/$machine"
        ) >"$machine/console" 2>&1 &
    done
    for machine; do
        until on "$machine" "systemctl is-active --quiet ssh" 2>/dev/null; do
            [ $SECONDS -lt $deadline ] || { echo "$machine does not boot."; exit 1; }
            sleep 0.2
        done
    done
}

finish() {
    [ $? = 0 ] || show_logs || true
    disown -a
    echo 1 >"$groups/cgroup.kill"
    until grep -q 'populated 0' "$groups/cgroup.events"; do sleep 0.1; done
    find "$groups" -type d -delete
}
trap finish EXIT

ip link add lan up type bridge
echo 127.0.0.1 localhost >hosts
for machine in "${machines[@]}"; do
    echo "${addresses[$machine]} $machine" >>hosts
    mkdir -p "$machine"/{changes,work,root}
    mount -t overlay none "$machine/root" \
        -o "lowerdir=$image,upperdir=$machine/changes,workdir=$machine/work"
done

chroot ops/root ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
echo "* $(cat ops/root/etc/ssh/ssh_host_ed25519_key.pub)" >ops/root/root/.ssh/known_hosts
for machine in "${machines[@]}"; do
    root=$machine/root
    cp hosts "$root/etc/hosts"
    echo "$machine" >"$root/etc/hostname"
    : >"$root/etc/resolv.conf"
    install -D ops/root/root/.ssh/id_ed25519.pub "$root/root/.ssh/authorized_keys"
    # Debian's Prometheus would start on every machine, and its timers would look for updates.
    rm "$root"/etc/systemd/system/{multi-user.target.wants/prometheus.service,timers.target.wants/*}
done
