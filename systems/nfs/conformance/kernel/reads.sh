#!/bin/bash
# reads.sh TREE MIB synod SYNOD-NFS SYNOD-GFS, or reads.sh TREE MIB ganesha EXPORT, in the network of
# a running nfs-ganesha. It prints the MiB/s of a sequential read, after each version.
tree=$1
. "$(dirname "$0")/host.sh"

old=vers=3,proto=tcp,mountproto=tcp,nolock
if [ "$3" = synod ]; then
    start_gfs "$5" 3
    start_gateway "$4"
    boot 1 read "$2" $old,port=2049,mountport=2049 / vers=4.1 /
else
    boot 1 read "$2" $old,port=3049,mountport=3050 "$4" vers=4.1,port=3049 /export
fi
await test -e done1
cat guest1.log
