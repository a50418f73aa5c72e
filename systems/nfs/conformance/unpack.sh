#!/bin/sh
# Unpacks some of Debian's packages into the current directory, with the dependencies that this
# machine lacks. It installs nothing, so no server starts.
set -eu
wanted() {
    apt-get --simulate --no-install-recommends --reinstall install "$@" | awk '/^Inst /{print $2}'
}
# The directory can outlive the machine's packages.
if [ ! -s unpacked ] || [ "$(wanted "$@")" != "$(cat unpacked)" ]; then
    apt-get -qq update
    wanted "$@" | xargs apt-get -qq download
    for package in ./*.deb; do
        dpkg -x "$package" .
        rm "$package"
    done
    wanted "$@" >unpacked
fi
# A link such as sbin/depmod names /bin/kmod, which this machine may lack.
find . -type l -lname '/*' | while read -r link; do
    target=.$(readlink "$link")
    if [ -f "$target" ]; then
        ln -sfr "$target" "$link"
    fi
done
