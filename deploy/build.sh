#!/usr/bin/env bash
# Builds the fastest program for serving, target/tuned/synod, with profile-guided optimisation:
# a first build records which code runs under load, and a second one is optimised for that.
#
# It needs the llvm-profdata of the compiler's LLVM version: run `rustup component add llvm-tools`,
# or name the program in LLVM_PROFDATA. The training uses the ports from 23900 to 23921.
set -euo pipefail
cd "$(dirname "$0")/.."

host=$(rustc --print host-tuple)
profdata=${LLVM_PROFDATA:-$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata}
if ! command -v "$profdata" >/dev/null; then
    echo "$profdata is missing. Run 'rustup component add llvm-tools', or set LLVM_PROFDATA." >&2
    exit 2
fi
work=$PWD/target/tuned
mkdir -p "$work"

# build FOLDER FLAG [ARGUMENT...]. With --target, the flag does not apply to build scripts.
build() {
    RUSTFLAGS="${RUSTFLAGS:-} $2" cargo build --profile dist --bin synod --target "$host" \
        --target-dir "$work/$1" "${@:3}"
}

echo "== 1 of 3: a program that records its profile"
# The store uses none of these crates, and optimising them would take most of the time.
unoptimised=()
for crate in synod lab simulator checker specifications monitors histories faults chaos draw maelstrom; do
    unoptimised+=(--config "profile.dist.package.$crate.opt-level=0")
done
build recording -Cprofile-generate "${unoptimised[@]}"
synod=$work/recording/$host/dist/synod

echo "== 2 of 3: training"
run=$(mktemp -d "$work/run.XXXXXX")
trap 'kill "${up:-}" 2>/dev/null || true; wait; rm -rf "$run"' EXIT
bench() {
    LLVM_PROFILE_FILE=/dev/null "$synod" bench \
        --endpoints 127.0.0.1:23900,127.0.0.1:23910,127.0.0.1:23920 "$@"
}
start() {
    LLVM_PROFILE_FILE=$run/%m.profraw "$synod" up --base-port 23900 --data "$run/data" \
        >"$run/up.log" 2>&1 &
    up=$!
    for _ in $(seq 100); do
        bench get --keys 1 --clients 1 --seconds 1 >/dev/null 2>&1 && return
        kill -0 $up 2>/dev/null || break
        sleep 0.2
    done
    cat "$run/up.log" >&2
    exit 1
}
# Nodes write their profiles when they stop.
stop() {
    kill -TERM $up
    wait $up
}
start
bench put get txn --clients 1,64,256 --seconds 2
bench local-get range --clients 16 --seconds 1
# This many keys cause a checkpoint, which the next start reads.
bench put --keys 300000 --clients 64 --seconds 2
stop
start
stop
"$profdata" merge -o "$work/profile" "$run"/*.profraw

echo "== 3 of 3: the optimised program"
rm -rf "$work/optimised" # A new profile changes every crate.
build optimised "-Cprofile-use=$work/profile"
cp "$work/optimised/$host/dist/synod" "$work/synod"
echo "The program is target/tuned/synod."
