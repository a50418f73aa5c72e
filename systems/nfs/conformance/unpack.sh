#!/bin/sh
# Unpacks some of Debian's packages into the current directory, with the dependencies that this
# machine lacks. It installs nothing, so no server starts.
set -eu
wanted() {
    apt-get --simulate --no-install-recommends --reinstall install "$@" | awk '/^Inst /{print $2}'
}
# The directory can outlive the machine's packages.
if [ -s unpacked ] && [ "$(wanted "$@")" = "$(cat unpacked)" ]; then
    exit
fi
apt-get -qq update
wanted "$@" | xargs apt-get -qq download
for package in ./*.deb; do
    dpkg -x "$package" .
    rm "$package"
done
wanted "$@" >unpacked
