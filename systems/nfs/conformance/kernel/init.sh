# Process 1 of a guest. It sees the host's files read-only, and can write the directory $shared.
mount -t proc proc /proc
mount -t sysfs sysfs /sys
for directory in /run /var/lib /mnt; do
    mount -t tmpfs tmpfs $directory
done
mkdir -p /run/rpcbind /run/shared /var/lib/nfs/sm /var/lib/nfs/sm.bak
mount -t hostfs -o "$shared" shared /run/shared
cd /run/shared || exit
modprobe --dirname "$tree/root" --all nfsv3 nfsv4
echo "guest$number" >/proc/sys/kernel/hostname
ip link set lo up
ip address add "10.9.$number.2/24" dev vec0
ip link set vec0 up
ip route add 10.9.0.1 via "10.9.$number.1"
sh "$scripts/../../../rpc/conformance/rpcbind-user.sh"
rpcbind
rpc.statd --no-notify
HOME=/run TMPDIR=/run python3 -B "$scripts/guest.py" "$number" "$@" >"guest$number.log" 2>&1 &&
    touch "done$number"
sync "guest$number.log"
echo o >/proc/sysrq-trigger
sleep 60
