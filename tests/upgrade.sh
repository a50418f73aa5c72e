#!/usr/bin/env bash
# Builds an earlier commit, and replaces its cluster node by node with this version, under load.
# Usage: tests/upgrade.sh [COMMIT]    The default is the previous commit.
set -euo pipefail
cd "$(dirname "$0")/.."
commit=${1:-HEAD~}
work=$PWD/target/upgrade
rm -rf "$work/source" && mkdir -p "$work/source"
# The files get the current time, so that cargo does not take them for those of an earlier run.
git archive "$commit" | tar -xm -C "$work/source"
(cd "$work/source" && cargo build --release --target-dir "$work")
cargo build --release
for nodes in 3 5; do
    target/release/synod chaos --upgrade-from "$work/release/synod" --nodes $nodes --history "$work/history.jsonl"
done
