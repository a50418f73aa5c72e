//! Git on two mounts.

use crate::support::{Site, has_fuse};

/// Git without the settings of this machine, and the steps of its users in a repository.
const GIT: &str = r#"export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1
    git() { command git -C $at -c user.name=test -c user.email=test@example.invalid \
        -c maintenance.auto=0 -c core.logAllRefUpdates=false "$@"; }
    commit() { git checkout -qb $1 $2; echo $1 > $at/$1; git add $1; git commit -qm $1; }
    found() { at=$1; mkdir $at; git init -q --template=; commit base; commit topic; }
    prune() { at=$1; git checkout -q base; git branch -qD topic; git gc -q --prune=now; }
    build() { at=$1; commit mine topic; }"#;

#[test]
fn a_repository_stays_whole_if_one_client_prunes_what_another_builds_on() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mounts = ["a", "b"].map(|name| site.mount(name, &[]));
    let shell = |script: &str| site.shell(&format!("{GIT}\n{script}"));
    shell("found a/early; git gc -q; found a/late; coda hoard b");
    site.sync("a b");
    shell("coda disconnect b; prune a/early; build b/early; build a/late; prune b/late");
    site.sync("a b a");
    let look = "for at in a/early a/late; do git fsck --no-dangling
        git log --format=%s mine --; done";
    assert_eq!(shell(look), "mine\ntopic\nbase\nmine\ntopic\nbase");
    let conflicts = site.status("a")["conflicts"].to_string();
    assert!(!conflicts.contains("/objects/"), "{conflicts}");
}
