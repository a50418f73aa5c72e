//! Programs that lock files on two mounts.

use crate::support::{Site, has_fuse};

/// Raises a counter ten times through one descriptor, each time under a lock of `fcntl`.
const COUNTER: &str = r#"count() { python3 -c '
import fcntl, os, sys
file = os.open(sys.argv[1], os.O_RDWR)
for _ in range(10):
    fcntl.lockf(file, fcntl.LOCK_EX)
    os.pwrite(file, b"%d" % (int(os.pread(file, 9, 0)) + 1), 0)
    fcntl.lockf(file, fcntl.LOCK_UN)' $1; }"#;

#[test]
fn programs_on_two_mounts_exclude_each_other_and_lose_no_update() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mounts = ["a", "b"].map(|name| site.mount(name, &[]));
    site.shell("echo 0 > a/other; printf 0 > a/n");
    site.sync("a b");
    site.shell(&format!("{COUNTER}\ncount a/n & count b/n; wait $!"));
    site.shell(
        "raise() { for n in 1 2 3; do
             flock $1/lock sh -ec \"read n < $1/other; echo \\$((n + 1)) > $1/other\"; done; }
         raise a & raise b; wait $!",
    );
    site.sync("a b a");
    assert_eq!(site.shell("cd a; echo *; cat other n"), "lock n other\n6\n20");
    let attempts = "flock a/n sh -c 'flock -n b/n true || echo refused
        flock -w 0.2 b/n true || echo interrupted'; flock -s a/n flock -s b/n echo shared";
    assert_eq!(site.shell(attempts), "refused\ninterrupted\nshared");
    let offline =
        "coda disconnect b >/dev/null; flock a/n flock b/n sh -c 'flock -n b/n true || echo local'";
    assert_eq!(site.shell(offline), "local");
}

/// Two processes on `b` have read a counter that `a` then raises. They run the steps in the
/// arguments, of which each begins with the number of its process.
const TURNS: &str = r#"turns() { python3 -c '
import fcntl, multiprocessing, os, subprocess, sys
def serve(pipe):
    open("b/n").close()
    pipe.send(None)
    for step in iter(pipe.recv, None):
        if step == "open":
            file = os.open("b/n", os.O_RDWR)
        elif step == "read":
            count = int(os.pread(file, 9, 0))
        elif step == "cut":
            os.ftruncate(file, 0)
        elif step == "write":
            os.pwrite(file, b"%d" % (count + 1), 0)
        else:
            modes = {"share": fcntl.LOCK_SH, "lock": fcntl.LOCK_EX, "unlock": fcntl.LOCK_UN}
            fcntl.lockf(file, modes[step])
        pipe.send(None)
context, pipes = multiprocessing.get_context("fork"), []
for _ in range(2):
    own, other = context.Pipe()
    context.Process(target=serve, args=[other], daemon=True).start()
    own.recv()
    pipes.append(own)
for step in sys.argv[1:]:
    if step == "a":
        subprocess.run(["sh", "-ec", """printf 1 > a/n
            for it in a b; do "$CODA" sync $it --patience 50 > /dev/null; done"""], check=True)
    else:
        pipes[int(step[0])].send(step[1:])
        pipes[int(step[0])].recv()' "$@"; }"#;

#[test]
fn a_process_that_reads_under_its_lock_causes_no_conflict_whatever_others_open() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mounts = ["a", "b"].map(|name| site.mount(name, &[]));
    for (steps, count) in [
        ("a 0open 0lock 0read 1open 0write 0unlock", 2),
        ("a 0open 0lock 1open 0read 0write 0unlock 1lock 1read 1write 1unlock", 3),
        ("0open 1open a 0lock 0read 0write 0unlock 1lock 1read 1cut 1write 1unlock", 3),
        ("0open 1open a 0share 1share 1read 0read 1unlock 0lock 0write 0unlock", 2),
    ] {
        site.shell("printf 0 > a/n");
        site.sync("a b");
        site.shell(&format!("{TURNS}\nturns {steps}"));
        site.sync("b a");
        assert_eq!(site.shell("cd a; echo *; cat n"), format!("n\n{count}"), "{steps}");
    }
}

/// Two holders of a shared `flock` ask for an exclusive one, and each says when it has it.
const UPGRADES: &str = r#"python3 -c '
import fcntl, os, threading
files = [os.open("a/n", os.O_RDONLY) for _ in range(2)]
for file in files:
    fcntl.flock(file, fcntl.LOCK_SH)
def upgrade(file):
    try:
        fcntl.flock(file, fcntl.LOCK_EX)
        os.write(1, b"upgraded\n")
    finally:
        os.close(file)
for file in files:
    threading.Thread(target=upgrade, args=[file]).start()'"#;

#[test]
fn a_mount_that_cannot_see_its_callers_interrupts_waits_and_knows_flock() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let Some(_mount) = site.mount_in_container("a") else { return };
    // The holder gives up after 10 s, so that a waiter that cannot be interrupted ends too.
    let wait = "flock -o a/n timeout 10 sh -c 'flock -w 0.2 a/n true || echo interrupted'";
    assert_eq!(site.try_shell(wait).1, "interrupted");
    assert_eq!(site.shell(UPGRADES), "upgraded\nupgraded");
}

/// Builds a library that stops the wall clock, as if somebody kept setting it back.
const STOPPED_CLOCK: &str = "cc -shared -fPIC -xc -o stopped.so - <<END
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
    if (clock != CLOCK_REALTIME) return syscall(SYS_clock_gettime, clock, time);
    *time = (struct timespec){1700000000, 0};
    return 0;
}
END";

#[test]
fn locks_do_not_depend_on_the_wall_clock() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    site.shell(STOPPED_CLOCK);
    let _mounts = [site.mount_with_library("a", "stopped.so"), site.mount("b", &[])];
    assert_eq!(site.shell("echo > a/n; stat -c %Y a/n"), "1700000000");
    site.sync("a b");
    // The limit is below the lease, after which the servers would end the claim themselves.
    assert_eq!(site.shell("flock a/n true; flock -w 20 b/n echo released"), "released");
}

#[test]
fn connected_mounts_give_a_name_to_one_caller() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mounts = ["a", "b"].map(|name| site.mount(name, &[]));
    let winners = site.shell(
        "echo > a/own-a; echo > b/own-b
         file() { (set -C; : > $1/file); }; directory() { mkdir $1/directory; }
         symlink() { ln -s $1 $1/symlink; }; link() { ln $1/own-$1 $1/link; }
         rename() { mv -n $1/own-$1 $1/rename; test ! -e $1/own-$1; }
         for make in file directory symlink link rename; do
             for it in a b; do $make $it 2>/dev/null && echo $make & done; wait
         done",
    );
    assert_eq!(winners, "file\ndirectory\nsymlink\nlink\nrename");
}

#[test]
fn a_lock_excludes_only_local_programs_only_after_disconnect() {
    if !has_fuse() {
        return;
    }
    let mut site = Site::new(1);
    let _mounts = [site.mount("a", &[]), site.mount("b", &["--strict-locks"])];
    site.shell("echo > a/own-a; echo > b/own-b");
    site.fails("coda disconnect b; flock b/own-b true", "No locks available");
    site.fails("mkdir b/offline", "Network is down");
    site.servers.kill_all();
    site.fails("flock a/own-a true", "No locks available");
    site.shell("mkdir a/offline; coda disconnect a; flock a/own-a true");
}
