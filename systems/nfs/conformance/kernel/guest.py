"""The programs that run on Linux's NFS client. `check.sh` runs two guests, and benchmarks one."""

import contextlib
import ctypes
import fcntl
import hashlib
import mmap
import os
import sqlite3
import stat
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

SERVER = "10.9.0.1"
MIB = 1 << 20
# The options of each version. Version 4.2 needs none.
VERSIONS = {"4.2": "retry=2", "3": "vers=3,retry=2"}
INCREMENTS = 30
ROWS = 6
# The flags of fallocate(2) that punch a hole, and keep the size.
PUNCH = 3


def run(*words: str | Path) -> str:
    """Runs a command that must succeed, and returns its output."""
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def wait_until(is_done: Callable[[], bool]) -> None:
    """Waits for an event. The host has the deadline."""
    while not is_done():
        time.sleep(0.1)


def meet(guest: int, place: str) -> None:
    """Waits until both guests have come to a place."""
    Path(f"{place}{guest}").touch()
    wait_until(Path(f"{place}{3 - guest}").exists)


def mount(name: str, options: str, path: str = "/") -> Path:
    """Mounts a path of the server, and returns its directory."""
    directory = Path("/mnt", name)
    directory.mkdir(exist_ok=True)
    run("mount.nfs", f"{SERVER}:{path}", directory, "-o", options)
    return directory


def mount_version(version: str) -> Path:
    """Mounts the root, and checks the version that the client has chosen."""
    directory = mount(version, VERSIONS[version])
    mounts = Path("/proc/mounts").read_text().splitlines()
    assert any(f" {directory} " in it and f"vers={version}," in it for it in mounts), mounts
    return directory


def use_files(top: Path, other: Path) -> None:
    """Does ordinary work in a directory. `other` is the same one through the other version."""
    data = hashlib.shake_128(b"data").digest(3 * MIB + 5)
    file = top / "file"
    file.write_bytes(data)
    with file.open("r+b") as opened, mmap.mmap(opened.fileno(), 0) as mapped:
        mapped[MIB : MIB + 3] = b"new"
    os.truncate(file, 2 * MIB)
    os.link(file, top / "link")
    os.symlink("file", top / "symlink")
    os.mkfifo(top / "fifo")
    os.chown(file, 1234, 5678)
    os.chmod(file, 0o2640)
    os.utime(file, ns=(1, 1_234_567_890_123_456_789))
    with contextlib.suppress(FileExistsError), file.open("x"):
        raise AssertionError("An exclusive creation finds an old file.")
    with (top / "gone").open("w+") as unlinked:
        (top / "gone").unlink()
        unlinked.write("still open")
        unlinked.flush()
    (top / "many").mkdir()
    names = {f"{number:0150}" for number in range(40)}
    for name in names:
        os.mknod(top / "many" / name)
    (top / "many").rename(top / "moved")
    (top / "empty").mkdir()
    (top / "empty").rmdir()

    assert (other / "symlink").read_bytes() == data[:MIB] + b"new" + data[MIB + 3 : 2 * MIB]
    seen = (other / "link").stat()
    assert (seen.st_nlink, seen.st_uid, seen.st_gid) == (2, 1234, 5678), seen
    assert (seen.st_mode, seen.st_mtime_ns) == (0o102640, 1_234_567_890_123_456_789), seen
    assert stat.S_ISFIFO((other / "fifo").stat().st_mode)
    assert set(os.listdir(top / "moved")) == set(os.listdir(other / "moved")) == names
    assert os.statvfs(top).f_blocks > 0


def use_git(top: Path, other: Path) -> None:
    """Commits through one version, and checks the repository through the other."""
    git = ("git", "-c", "user.name=test", "-c", "user.email=test@localhost", "-C")
    run(*git, top, "init", "--quiet", "--template=", "--initial-branch=main", "repository")
    for text in ["first", "second"]:
        (top / "repository/text").write_text(text)
        run(*git, top / "repository", "add", "text")
        run(*git, top / "repository", "commit", "--quiet", "--message", text)
    run(*git, top / "repository", "repack", "-a", "-d", "--quiet")
    run(*git, other / "repository", "fsck", "--strict")
    assert run(*git, other / "repository", "show", "HEAD~:text") == "first"


def use_acls(old: Path, new: Path) -> None:
    """Sets an ACL through each version, and reads it through the other."""
    (old / "acl").touch(0o600)
    run("setfacl", "--modify", "user:1234:r", old / "acl")
    assert "A::1234:r" in run("nfs4_getfacl", new / "acl")
    (new / "acl4").touch(0o600)
    run("nfs4_setfacl", "-a", "A:g:77:RW", new / "acl4")
    assert "group:77:rw-" in run("getfacl", "--numeric", "--absolute-names", old / "acl4")


def use_extensions(old: Path, new: Path) -> None:
    """Uses what version 4.2 adds, and reads the result through version 3."""
    (new / "sparse").write_bytes(b"abcdef")
    os.setxattr(new / "sparse", "user.tag", b"blue")
    run("cp", "-a", new / "sparse", new / "copy")
    assert os.getxattr(new / "copy", "user.tag") == b"blue"
    os.removexattr(new / "copy", "user.tag")
    assert "user.tag" not in os.listxattr(new / "copy")
    with opened(new / "sparse") as file:
        libc, long = ctypes.CDLL(None), ctypes.c_long
        assert libc.fallocate(file, 0, long(0), long(MIB)) == -1
        os.ftruncate(file, MIB)
        assert libc.fallocate(file, PUNCH, long(1), long(2)) == 0
        assert os.lseek(file, 0, os.SEEK_HOLE) == 6
    assert (old / "sparse").read_bytes() == b"a\0\0def".ljust(MIB, b"\0")
    (old / "team").mkdir()
    run("setfacl", "--default", "--modify", "group::rwx", old / "team")
    os.umask(0o022)
    for path, mode in [(new / "team/file", 0o664), (new / "masked", 0o644)]:
        path.touch(0o666)
        assert stat.S_IMODE(path.stat().st_mode) == mode, path


@contextlib.contextmanager
def opened(path: Path) -> Iterator[int]:
    """Opens or creates a file. Its locks end with it."""
    file = os.open(path, os.O_RDWR | os.O_CREAT)
    try:
        yield file
    finally:
        os.close(file)


def is_free(path: Path) -> bool:
    """Returns whether nobody has a lock on a file."""
    with opened(path) as file, contextlib.suppress(BlockingIOError):
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    return False


def hold(path: Path) -> int:
    """Locks a file, and returns its descriptor."""
    file = os.open(path, os.O_RDWR | os.O_CREAT)
    fcntl.flock(file, fcntl.LOCK_EX)
    return file


def keep_reading(old: Path, new: Path) -> None:
    """Reads a file that is replaced after its gateway has died with the deferred open."""
    (old / "model").write_text("old")
    held = hold(new / "reclaimed")
    with (new / "model").open() as model:
        Path("kill0").touch()
        wait_until(Path("killed0").exists)
        (old / "next").write_text("new")
        (old / "next").rename(old / "model")
        assert model.read() == "old"
    os.write(held, b"The lock has outlived the reclaim.")
    assert not is_free(old / "reclaimed")
    os.close(held)


def count(top: Path) -> None:
    """Raises a counter under a lock. At 20 it has the host kill the gateway."""
    for _ in range(INCREMENTS):
        with opened(top / "counter") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            value = int(os.pread(file, 20, 0) or 0) + 1
            if value == 20:
                Path("kill1").touch()
                wait_until(Path("killed1").exists)
            os.pwrite(file, str(value).encode(), 0)


def insert(path: Path) -> None:
    """Adds rows, each of which counts the earlier ones. The host kills a gateway meanwhile."""
    with contextlib.closing(sqlite3.connect(path, timeout=200, isolation_level=None)) as database:
        for row in range(ROWS):
            database.execute("BEGIN IMMEDIATE")
            database.execute("CREATE TABLE IF NOT EXISTS numbers (number PRIMARY KEY)")
            database.execute("INSERT INTO numbers SELECT count(*) FROM numbers")
            if row == 1:
                Path("kill2").touch()
            database.execute("COMMIT")


def contend(guest: int, tops: dict[str, Path]) -> None:
    """Locks the same files from two machines, each through both versions."""
    own, other = list(VERSIONS)[guest - 1], list(VERSIONS)[2 - guest]
    held = hold(tops[own] / f"held{own}")
    meet(guest, "holding")
    with ThreadPoolExecutor() as pool:
        list(pool.map(count, tops.values()))
    # SQLite coordinates the locks of one process by itself, so each machine has one connection.
    insert(tops[own] / "database")
    wait_until(Path("killed2").exists)
    meet(guest, "inserted")
    assert not any(is_free(top / f"held{other}") for top in tops.values())
    for top in tops.values():
        with opened(top / "counter") as file:
            fcntl.flock(file, fcntl.LOCK_SH)
            assert int(os.pread(file, 20, 0)) == 4 * INCREMENTS
    with contextlib.closing(sqlite3.connect(tops[own] / "database", timeout=200)) as database:
        assert database.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        assert database.execute("SELECT count(*) FROM numbers").fetchone() == (2 * ROWS,)
    meet(guest, "verified")
    os.write(held, b"The lock has never been lost.")
    os.close(held)


def check(guest: int) -> None:
    """Runs all checks. The first guest works by version 4.2, and dies with locks in the end."""
    tops = {version: mount_version(version) for version in VERSIONS}
    own, other = list(VERSIONS)[guest - 1], list(VERSIONS)[2 - guest]
    (tops[own] / own).mkdir()
    use_files(tops[own] / own, tops[other] / own)
    use_git(tops[own] / own, tops[other] / own)
    if guest == 2:
        use_acls(tops["3"] / own, tops["4.2"] / own)
        use_extensions(tops["3"] / own, tops["4.2"] / own)
        assert "10.9.0.0/16" in run("showmount", "--exports", SERVER)
        assert "nlockmgr" in run("rpcinfo", "-p", SERVER) + run("rpcinfo", SERVER)
    meet(guest, "worked")
    if guest == 1:
        keep_reading(tops["3"] / own, tops["4.2"] / own)
    print(f"ok: files and git by version {own}")
    contend(guest, tops)
    print(f"ok: guest {guest} has kept its locks, and no increment or row is lost")

    # A new mount makes a new client, which gets the short lease of the last gateway.
    run("umount", tops["4.2"])
    Path(f"counted{guest}").touch()
    wait_until(Path("short-lease").exists)
    mount_version("4.2")
    if guest == 1:
        for version, top in tops.items():
            hold(top / f"last{version}")
    meet(guest, "locked")
    if guest == 2:
        assert not is_free(tops["4.2"] / "last3")
    meet(guest, "tested")
    if guest == 1:
        # This is what the guest would run after its next start.
        run("sm-notify", "-f", "-d")
        Path("done1").touch()
        sys.stdout.flush()
        os.fsync(1)
        Path("/proc/sysrq-trigger").write_text("o")
        threading.Event().wait()
    for version in VERSIONS:
        os.close(hold(tops["4.2"] / f"last{version}"))
    print("ok: the locks of a dead client are gone")


def read(mib: int, mounts: list[str]) -> None:
    """Prints the rate of a sequential read through a new mount, for each pair of arguments."""
    pairs = list(zip(mounts[::2], mounts[1::2], strict=True))
    top, piece = mount("write", *pairs[0]), os.urandom(MIB)
    with (top / "file").open("wb") as written:
        for _ in range(mib):
            written.write(piece)
    run("umount", top)
    for options, path in pairs:
        top = mount("read", options, path)
        began = time.monotonic()
        run("dd", f"if={top}/file", "of=/dev/null", "bs=1M", "status=none")
        print(options.split(",")[0].removeprefix("vers="), mib / (time.monotonic() - began))
        run("umount", top)


def untar(options: str, path: str) -> None:
    """Unpacks the host's archive, between the host's two readings of its clocks."""
    top = mount("untar", options, path)
    Path("mounted").touch()
    wait_until(Path("begun").exists)
    run("tar", "--extract", "--file=files.tar", f"--directory={top}")
    Path("unpacked").touch()


if __name__ == "__main__":
    if sys.argv[2] == "check":
        check(int(sys.argv[1]))
    elif sys.argv[2] == "untar":
        untar(sys.argv[3], sys.argv[4])
    else:
        read(int(sys.argv[3]), sys.argv[4:])
