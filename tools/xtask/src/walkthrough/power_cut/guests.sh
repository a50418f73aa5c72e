# Boots `ops` as a container from the image $1, and runs ~/rounds.sh there for at most the time $2,
# with the remaining arguments. The other machines are guests of QEMU. That script switches their
# power: it writes `on` or `off` and their names to descriptor 4, and then reads descriptor 5.
guests=(db1 db2 db3)
# The IDs of the processes of each guest that has power.
declare -A computers drives

show_logs() {
    tail -n 25 db?/console
}

# A guest gets KVM only with the processor's support. Some virtual machines have a /dev/kvm without
# it, which opens, but boots no ordinary kernel.
accelerator=tcg
if [ -w /dev/kvm ] && grep -qwE 'vmx|svm' /proc/cpuinfo; then
    accelerator=kvm
fi

# The console also gets the journal, whose end a cut would take from the disk.
kernel_flags="root=/dev/vda rw init=/lib/systemd/systemd net.ifnames=0 console=ttyS0 quiet"
kernel_flags+=" systemd.journald.forward_to_console=1 systemd.mask=serial-getty@ttyS0.service"
# Without periodic writeback, unsynced data stays in the page cache however late the cut comes.
kernel_flags+=" sysctl.vm.dirty_writeback_centisecs=0"
# Each commit of ext4's journal flushes the drive, by default every 5 s. That hides missing syncs.
kernel_flags+=" rootflags=commit=3600"

create_guest() {
    local root=$1/root
    printf '%s\n' '[Match]' Name=eth0 '[Network]' "Address=${addresses[$1]}/24" \
        LinkLocalAddressing=no >"$root/etc/systemd/network/lan.network"
    chroot "$root" systemctl --quiet enable systemd-networkd
    truncate --size 8G "$1/disk"
    mke2fs -q -t ext4 -d "$root" "$1/disk"
    ip tuntap add "to-$1" mode tap
    ip link set "to-$1" up master lan
}

# A drive is an nbdkit that keeps all writes in a volatile cache, until the guest flushes it.
# Otherwise a cut would spare the nodes' logs, which bypass the page cache.
start_drive() {
    rm -f "$1"/drive.{socket,pid}
    nbdkit --foreground --unix "$1/drive.socket" --pidfile "$1/drive.pid" --filter=cache \
        file "$1/disk" cache=writeback </dev/null >>"$1/console" 2>&1 &
    drives[$1]=$!
    until [ -s "$1/drive.pid" ]; do
        kill -0 "${drives[$1]}"
        sleep 0.05
    done
}

power_on() {
    local guest
    for guest; do
        start_drive "$guest"
        qemu-system-x86_64 -accel $accelerator -m 2G -nodefaults -display none -no-reboot \
            -kernel "$image/vmlinuz" -initrd "$image/initrd.img" -append "$kernel_flags" \
            -drive "file=nbd:unix:$guest/drive.socket,format=raw,if=virtio" \
            -device virtio-rng-pci \
            -netdev "tap,id=lan,ifname=to-$guest,script=no,downscript=no" \
            -device "virtio-net-pci,netdev=lan,mac=52:54:00:00:00:0${guest#db}" \
            -serial stdio </dev/null >>"$guest/console" 2>&1 &
        computers[$guest]=$!
    done
}

power_off() {
    local guest victims=()
    for guest; do
        victims+=("${computers[$guest]}" "${drives[$guest]}")
    done
    kill -KILL "${victims[@]}"
    wait "${victims[@]}" 2>/dev/null || true
}

serve_switch() {
    local request
    while read -ra request; do
        "power_${request[0]}" "${request[@]:1}"
        echo switched
    done
}

source machines.sh
echo "The guests run under QEMU, with the accelerator $accelerator."
for guest in "${guests[@]}"; do
    create_guest "$guest"
done
boot_containers ops
mkfifo requests confirmations
serve_switch <requests >confirmations &
on ops "timeout $2 bash rounds.sh ${*:3}" 4>requests 5<confirmations
