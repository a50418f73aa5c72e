#!/bin/sh
# The index of duplicates as a MapReduce: it prints each hash with the smallest URL that has it.
# Its input is what `synod-percolator scan documents --column contents` prints.
#   duplicates.sh -input FILE -output FOLDER
hash='import hashlib, sys
for line in sys.stdin.buffer:
    url, _, contents = line.split(b" ", 2)
    sys.stdout.buffer.write(hashlib.sha256(contents).hexdigest().encode() + b"\t" + url + b"\n")'
smallest='$1 != hash { if (NR > 1) print hash, url; hash = $1 ""; url = $2 }
$2 < url { url = $2 }
END { if (NR) print hash, url }'
exec "${MAPREDUCE:-synod-mapreduce}" run "$@" \
    -mapper "python3 -c '$hash'" -reducer "env LC_ALL=C awk '$smallest'"
