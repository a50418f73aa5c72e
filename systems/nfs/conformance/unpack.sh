#!/bin/sh
# Unpacks Debian's nfs-ganesha into the current directory, with the dependencies that this machine
# lacks. It installs nothing, so no server starts. ganesha.sh runs the result.
set -eu
missing() {
    apt-get --simulate --no-install-recommends install nfs-ganesha-vfs | awk '/^Inst /{print $2}'
}
# The directory can outlive the machine's packages.
if [ -s unpacked ] && [ "$(missing)" = "$(cat unpacked)" ]; then
    exit
fi
apt-get -qq update
missing | xargs apt-get -qq download
for package in ./*.deb; do
    dpkg -x "$package" .
    rm "$package"
done
missing >unpacked
