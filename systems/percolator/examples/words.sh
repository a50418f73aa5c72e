#!/bin/sh
# An observer that keeps the number of words of each document, and their total.
#   synod-percolator worker words documents contents --run systems/percolator/examples/words.sh
set -ef
printf 'get %s %s words\n' "$TABLE" "$ROW"
read -r _ old
printf 'get %s %s %s\n' "$TABLE" "$ROW" "$COLUMN"
read -r found text
new=$(printf '%s' "$text" | wc -w)
if [ "$found" = value ]; then
    printf 'set %s %s words %s\n' "$TABLE" "$ROW" "$new"
else
    printf 'delete %s %s words\n' "$TABLE" "$ROW"
fi
echo "add $TABLE total words $((new - ${old:-0}))"
