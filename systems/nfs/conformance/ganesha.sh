#!/bin/sh
# Runs nfs-ganesha on the folder $1/export, with the ports 3049 for NFS and 3050 for MOUNT. It and
# rpcbind listen on all interfaces, so this script must have namespaces of its own:
#   unshare --mount --pid --fork --kill-child sh ganesha.sh FOLDER
set -eu
if [ $$ != 1 ] || ip -oneline address | grep -qv ' lo '; then
    echo "run this script under unshare, in a network that has only loopback" >&2
    exit 1
fi
program=$(realpath "${2:-$(command -v ganesha.nfsd)}")
tree=${program%/usr/bin/*}
plugins=
if [ -e "$tree/unpacked" ]; then
    PATH=$PATH:$tree/sbin:$tree/usr/sbin
    LD_LIBRARY_PATH=$(find "$tree" -name '*.so*' -printf '%h\n' | sort -u | paste -sd:)
    export LD_LIBRARY_PATH
    plugins="Plugins_Dir = \"$(find "$tree" -name libfsalvfs.so -printf %h)\";"
fi
mount -t tmpfs none /run
mkdir -p /run/rpcbind "$1/export" "$1/recovery"
cat >"$1/ganesha.conf" <<EOF
NFS_CORE_PARAM {
    Protocols = 3, 4; NFS_Port = 3049; MNT_Port = 3050;
    Enable_UDP = false; Enable_NLM = false; Enable_RQUOTA = false;
    $plugins
}
NFSV4 { Graceless = true; RecoveryRoot = "$1/recovery"; DomainName = "localdomain"; }
NFS_KRB5 { Active_krb5 = false; }
EXPORT {
    Export_Id = 1; Path = "$1/export"; Pseudo = /export; Protocols = 3, 4; Transports = TCP;
    Access_Type = RW; Squash = None; SecType = sys; Attr_Expiration_Time = 0;
    FSAL { Name = VFS; }
}
EOF
sh "$(dirname "$0")/../../rpc/conformance/rpcbind-user.sh"
rpcbind
"$program" -F -f "$1/ganesha.conf" -L "$1/ganesha.log" -p /run/ganesha.pid
