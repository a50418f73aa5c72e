# Boots all machines as containers from the image $1, and runs ~/page.sh on `ops`.
show_logs() {
    for machine in "${machines[@]}"; do
        tail -n 5 "$machine/console" || true
        on "$machine" "journalctl --no-pager -n 25 -u synod-spanner -u prometheus" || true
    done
}

source machines.sh
boot_containers "${machines[@]}"
on ops "timeout 900 bash page.sh"
