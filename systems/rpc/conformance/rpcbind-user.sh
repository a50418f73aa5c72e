#!/bin/sh
# Adds the user of rpcbind, which a package that is only unpacked lacks. The caller has a mount
# namespace and a /run of its own, so the machine's users do not change.
set -eu
if ! getent passwd _rpc >/dev/null; then
    { cat /etc/passwd; echo "_rpc:x:65533:65534::/run/rpcbind:/usr/sbin/nologin"; } >/run/passwd
    mount --bind /run/passwd /etc/passwd
fi
