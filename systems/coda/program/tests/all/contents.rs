//! Large and sparse files, extended attributes and removed files on real mounts.

use crate::support::{Site, has_fuse};

#[test]
fn a_file_that_is_larger_than_the_caches_is_written_changed_and_read() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mounts = ["a", "b"].map(|name| site.mount(name, &["--cache-size=1M"]));
    // On a busy machine, the servers may seem gone for a moment, and a write then finds no room.
    let insist =
        |script: &str| testkit::wait_for(script, || site.try_shell(script).0.then_some(()));
    site.shell("seq 1300000 > large");
    insist("cp large a/large");
    site.sync("a b");
    insist("cmp large b/large");
    insist(
        "for it in large b/large; do echo patch | dd of=$it bs=1 seek=4194302 conv=notrunc; done",
    );
    site.sync("b a");
    insist("cmp large a/large");
    insist("python3 -c 'import os; os.truncate(\"large\", 9); os.truncate(\"a/large\", 9)'");
    site.shell("cmp large a/large");
}

#[test]
fn holes_and_extended_attributes_reach_another_client_and_a_backup() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mounts = ["a", "b"].map(|name| site.mount(name, &[]));
    site.shell(
        "echo gone > a/f; truncate -s 500G a/f; echo end >> a/f; fallocate -p -l 3 a/f
         python3 -c 'import os; os.setxattr(\"a/f\", \"user.tag\", b\"red\")'",
    );
    site.sync("a b");
    let look = "python3 -c 'import os; f = os.open(\"b/f\", 0)
print(os.pread(f, 5, 0), os.lseek(f, 1 << 30, os.SEEK_DATA), os.read(f, 9))
print(os.listxattr(f), os.getxattr(f, \"user.tag\"))'";
    let expected = "b'\\x00\\x00\\x00e\\n' 536870912000 b'end\\n'\n['user.tag'] b'red'";
    assert_eq!(site.shell(look), expected);
    site.shell("coda hoard b; coda backup saved; test $(stat -c %s saved) -lt 5000000");
    let other = Site::new(1);
    other.shell(&format!("coda restore {}", site.path("saved").display()));
    let _restored = other.mount("b", &[]);
    assert_eq!(other.shell(look), expected);
}

#[test]
fn a_tree_is_repaired_and_restored_with_one_command_each() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mounts = ["a", "b"].map(|name| site.mount(name, &[]));
    site.shell(
        "coda disconnect b
        for it in a b; do mkdir -p $it/d/e; echo $it | tee $it/d/f $it/d/e/g; done",
    );
    site.sync("a b");
    assert_eq!(
        site.shell("coda repair b/d --keep theirs; cat b/d/f* b/d/e/*"),
        "conflicts repaired: 2\na\na"
    );
    site.sync("b a");
    site.fails("coda undelete a/d/f", "--to");
    assert_eq!(site.shell("coda undelete a/d/f --to a/lost >/dev/null; cat a/lost"), "b");
    assert!(site.shell("rm -r a/d; coda undelete a/d --list").contains("d/e/g"));
    assert_eq!(
        site.shell("coda undelete a/d; cat a/d/f a/d/e/g"),
        "files and directories restored: 4\na\na"
    );
}

#[test]
fn a_program_loses_its_privileges_when_its_file_changes() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mount = site.mount("a", &[]);
    if site.shell("id -u") != "0" {
        eprintln!("SKIPPED: capabilities need root, so only the mode is tested");
    }
    // Only root can give capabilities, and it must give up its right to keep the bits.
    let changes = r#"cd a; test $(id -u) != 0 || as='setpriv --bounding-set=-fsetid'
        for change in 'echo x >> f' 'truncate -s 1 f' ': > f' "chown $(id -u) f" 'cat f'; do
            touch f; chmod 6755 f; python3 -Sc 'import os
value = bytes([0, 0, 0, 2, 1]).ljust(20, bytes(1))
os.getuid() or os.setxattr("f", "security.capability", value)'
            $as sh -c "$change"; stat -c %a f
            test "$change" = 'cat f' || python3 -Sc 'import os; assert not os.listxattr("f")'
        done"#;
    assert_eq!(site.shell(changes), "755\n755\n755\n755\n6755");
}
