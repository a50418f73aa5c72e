//! Who may reach what, and as whom.

use gfs_names::{Change, Command, Mode, Special};
use nfs::exports::{Exports, Hosts};
use nfs::ids::{Ids, NOBODY};
use nfs::lab::Loopback;
use nfs::wire::*;
use nfs::{Gateway, Settings, User};

use crate::support::{call, create, look_up, mount, place, read, span};
use crate::v4::{open, run};

fn exporting(lines: &str) -> Loopback {
    let users = Ids::parse("root:x:0:0\nann:x:1000:1000:Ann:/home/ann:/bin/sh").unwrap();
    let exports = Exports::parse(lines).unwrap();
    let mut it = Loopback::new(Settings { exports, users, ..Settings::default() });
    for path in ["/data/inner", "/database", "/secret"] {
        it.volume.apply(Command::new(path, Change::MakeDirectories(Mode::exactly(0o777))));
    }
    it
}

#[test]
fn a_handle_has_the_bytes_that_clients_have_kept() {
    let expected = b"\0\0\0\x01\x2a\x0c\x97\x5e\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\x40\x01";
    assert_eq!(mount(&mut Loopback::new(Settings::default()), "/").unwrap(), &expected[..]);
}

#[test]
fn every_call_is_checked_against_the_network_of_its_client() {
    let mut it = exporting("/data 10.1.0.0/16 10.0.0.0/8(rw) fd00::/8(rw,insecure) # a comment");
    assert_eq!(mount(&mut it, "/data"), Err(Status::Denied));
    it.client = "10.0.0.1:700".parse().unwrap();
    let data = mount(&mut it, "/data").unwrap();
    let cases = [
        ("10.2.0.1:700", Ok(())),
        ("[::ffff:10.2.0.1]:1023", Ok(())),
        ("[fd12::1]:5000", Ok(())),
        ("10.1.0.1:700", Err(Status::ReadOnly)),
        ("10.2.0.1:1024", Err(Status::Denied)),
        ("11.0.0.1:700", Err(Status::Denied)),
    ];
    for (client, expected) in cases {
        it.client = client.parse().unwrap();
        assert_eq!(create(&mut it, place(&data, client)).map(drop), expected, "{client}");
    }
}

#[test]
fn a_client_writes_only_if_the_rule_of_linux_and_its_smallest_network_allow_it() {
    let cases = [
        ("10.0.0.0/8(ro) 10.9.0.0/24(rw,no_root_squash)", Some(false)),
        ("10.9.0.0/24(rw) 10.0.0.0/8(ro)", Some(true)),
        ("10.0.0.0/8(ro) 10.9.0.2/32(rw)", Some(false)),
        ("10.0.0.0/8(ro) 10.9.0.2(rw)", Some(true)),
        ("10.9.0.2/32(rw) 10.9.0.2(ro)", Some(false)),
        ("10.9.0.2(ro) 10.9.0.2(rw)", Some(false)),
        ("*(rw) 0.0.0.0/0(ro)", Some(false)),
        ("::/0(rw) 10.0.0.0/8(ro)", Some(false)),
        ("::/0(rw)", None),
        ("10.0.0.0/8(rw) 10.9.0.0/16(ro)", Some(false)),
        ("10.0.0.0/8(rw) 10.1.0.0/16(ro)", Some(true)),
        ("10.0.0.0/8(rw) 10.9.0.0/16(ro) 10.9.0.0/24(rw)", Some(true)),
        ("10.9.0.2/32(ro) 10.9.0.2(rw)", Some(false)),
        ("::/0(ro) *(rw)", Some(false)),
    ];
    for (clients, expected) in cases {
        let exports = Exports::parse(&format!("/ {clients}")).unwrap();
        for client in ["10.9.0.2:700", "[::ffff:10.9.0.2]:700"] {
            let options = exports.all()[0].options(client.parse().unwrap());
            assert_eq!(options.ok().map(|it| it.is_writable), expected, "{clients}");
        }
    }
}

#[test]
fn no_path_link_or_made_up_handle_leaves_an_export() {
    let mut it = exporting("/data *(rw)\n/secret 10.0.0.1(rw)");
    for (path, target) in [
        ("/data/up", "../secret"),
        ("/data/down", "inner"),
        ("/data/loop", "loop"),
        ("/data/inner/absolute", "/data/down"),
        ("/data/beside", "/database"),
        ("/data/around", "/data/../secret"),
    ] {
        it.volume.apply(Command::new(path, Change::MakeSpecial(Special::Symlink(target.into()))));
    }
    let data = mount(&mut it, "/data/").unwrap();
    let inner = look_up(&mut it, place(&data, "inner")).unwrap().0;
    for path in ["/data/down", "/data/inner/absolute"] {
        assert_eq!(mount(&mut it, path), Ok(inner.clone()), "{path}");
    }
    assert_eq!(mount(&mut it, "/data/beside"), Err(Status::Denied));
    assert!(mount(&mut it, "/data/around").is_err());
    assert_eq!(look_up(&mut it, place(&data, "..")).unwrap().0, data);
    for path in ["/", "/database", "/secret", "/data/../secret", "/data/up", "/data/loop"] {
        assert!(mount(&mut it, path).is_err(), "{path}");
    }
    let own = it.client;
    it.client = "10.0.0.1:700".parse().unwrap();
    let secret = mount(&mut it, "/secret").unwrap();
    let file = create(&mut it, place(&secret, "f")).unwrap();
    let link = LinkArguments { file: file.clone(), place: place(&data, "f") };
    assert_eq!(call::<LinkResult>(&mut it, NFSPROC3_LINK, &link).status, Status::CrossDevice);
    it.client = own;
    let [moved, foreign] =
        [[&data[..8], &file[8..]], [&data[..15], &[9; 9]]].map(|it| it.concat().into());
    let cases = [(file, Status::Denied), (moved, Status::Stale), (foreign, Status::Stale)];
    for (handle, expected) in cases.into_iter().chain([(data.slice(1..), Status::BadHandle)]) {
        assert_eq!(read(&mut it, span(&handle, 0, 1)), Err(expected));
    }
}

#[test]
fn users_are_squashed_as_the_options_say() {
    let user = |uid| Some(User { uid, gid: uid, ..User::default() });
    let cases = [
        ("rw", user(0), NOBODY),
        ("rw,sync,no_subtree_check", user(1000), 1000),
        ("rw", user(4711), 4711),
        ("rw,no_root_squash", user(0), 0),
        ("rw,no_root_squash", None, NOBODY),
        ("rw,all_squash,anonuid=7,anongid=7", user(1000), 7),
    ];
    for (options, user, expected) in cases {
        let mut it = exporting(&format!("/ *({options})"));
        let [root, data] = ["/", "/data"].map(|path| mount(&mut it, path).unwrap());
        it.user = user;
        assert_eq!(create(&mut it, place(&root, "f")).is_ok(), expected == 0, "{options}");
        create(&mut it, place(&data, "f")).unwrap();
        let Attributes { uid, gid, .. } = look_up(&mut it, place(&data, "f")).unwrap().1;
        assert_eq!((uid, gid), (expected, expected), "{options}");
    }
}

#[test]
fn a_line_that_cannot_be_obeyed_is_refused_with_the_reason() {
    let cases = [
        ("", "no export"),
        ("/data", "list 1 to"),
        ("data *", "begins with a slash"),
        ("/data 10.0.0.1 (rw)", "before the ("),
        ("/data gss/krb5(rw)", "write an address"),
        ("/data 10.0.0.*(rw)", "write an address"),
        ("/data 10.0.0.0/255.0.255.0", "write an address"),
        ("/data 10.0.0.0/33", "write an address"),
        ("/data *(rw", "a ) is missing"),
        ("/data *(wr)", "wr is no option"),
        ("/data *(xprtsec=tls)", "no TLS"),
        ("/data *(sec=krb5)", "no Kerberos"),
        ("/data *(anonuid=-1)", "needs a number"),
        ("/data/.snapshot *", "one snapshot"),
        ("/data *\n\"/data/\" ::1 *(rw)", "exported twice"),
    ];
    for (line, reason) in cases {
        assert!(Exports::parse(line).unwrap_err().contains(reason), "{line}");
    }
    assert!(Ids::parse("root:x:0\nann:x").unwrap_err().contains("line 2"));
    assert!(Ids::parse("5:x:6").unwrap_err().contains("rename"));
}

#[test]
fn rules_that_disagree_keep_all_their_restrictions_and_cause_a_warning() {
    let parse = |clients: &str| Exports::parse(&format!("/ {clients}")).unwrap();
    let options = |it: &Exports| *it.all()[0].options("10.1.0.1:700".parse().unwrap()).unwrap();
    let wide = "10.0.0.0/8(rw,no_root_squash,no_trash)";
    let narrow = "10.1.0.0/16(rw,insecure,all_squash,anonuid=0)";
    let conflicting = parse(&format!("{wide} {narrow}"));
    assert_eq!(options(&conflicting), options(&parse("*(rw,all_squash)")));
    assert!(conflicting.warnings().concat().contains("both 10.0.0.0/8 and 10.1.0.0/16"));
    let ordered = parse(&format!("* {narrow} {wide}"));
    assert_eq!(options(&ordered), options(&parse(narrow)));
    assert!(ordered.warnings().is_empty());
}

#[test]
fn every_form_of_a_client_has_the_precedence_of_linux() {
    let text = r#"
        /my\040files -sec=krb5:sys,rw,async  *(anonuid=1) @trusted(anonuid=2) \
            *.example.org(anonuid=3) web[0-4]?.example.com(anonuid=4)# a comment \
        "/my files" 10.1.0.0/255.255.0.0(anonuid=5,fsid=7) Named(sec=krb5,ro,sec=sys,anonuid=-2)
        /public (ro)"#;
    let exports = Exports::parse(text).unwrap();
    assert_eq!(Vec::from_iter(exports.host_names()), ["named"]);
    assert_eq!(exports.warnings(), ["these options have no effect: async, fsid"]);
    let cases = [
        ("10.1.0.1", "a.example.org", (-2i32 as u32, false)),
        ("10.1.0.2", "a.example.org", (5, false)),
        ("10.2.0.1", "friend.b.example.org", (3, true)),
        ("10.2.0.2", "web42.example.com", (4, true)),
        ("10.2.0.3", "web52.example.com", (1, true)),
        ("10.2.0.4", "friend", (2, true)),
        ("10.2.0.5", "example.org", (1, true)),
    ];
    let mut hosts = Hosts::default();
    hosts.addresses.insert("named".into(), vec!["10.1.0.1".parse().unwrap()]);
    hosts.netgroups.insert("@trusted".into(), vec!["Friend".into(), "friend.b.example.org".into()]);
    hosts.names.extend(cases.map(|(ip, name, _)| (ip.parse().unwrap(), vec![name.into()])));
    let exports = exports.resolve(hosts);
    assert_eq!(exports.all()[0].path, "/my files");
    for (ip, _, expected) in cases {
        let options = exports.all()[0].options(format!("{ip}:700").parse().unwrap()).unwrap();
        assert_eq!((options.anonymous_uid, options.is_writable), expected, "{ip}");
    }
    assert_eq!(exports.all()[1].rules[0].clients, "*");
}

#[test]
fn the_groups_of_the_gateway_complete_a_full_list_or_replace_any() {
    let cases = [(false, 15, [true, false]), (false, 16, [true, true]), (true, 1, [false, true])];
    for (manages_groups, count, expected) in cases {
        let users = Ids::parse("ann:x:1000:1000:Ann:/home/ann:/bin/sh").unwrap();
        let groups = Ids::parse("team:x:500:bob, ann").unwrap();
        let mut it =
            Loopback::new(Settings { users, groups, manages_groups, ..Settings::default() });
        let may_create = ["1", "team"].map(|group| {
            let path = format!("/{group}");
            it.volume.apply(Command::new(&path, Change::MakeDirectories(Mode::exactly(0o770))));
            it.volume.apply(Command::new(&path, Change::SetOwner(None, Some(group.into()))));
            it.user =
                Some(User { uid: 1000, gid: 99, gids: (1..=count).collect(), machine: vec![] });
            let directory = mount(&mut it, &path).unwrap();
            create(&mut it, place(&directory, "f")).is_ok()
        });
        assert_eq!(may_create, expected, "{count} groups");
    }
}

#[test]
fn a_missing_name_admits_nobody_and_gives_nobody_more() {
    // The names `gone` had the first client. The names `never` have had no answer.
    let mut hosts = Hosts::default();
    hosts.addresses.insert("gone".into(), vec!["10.0.0.1".parse().unwrap()]);
    hosts.netgroups.insert("@gone".into(), vec!["10.0.0.1".into()]);
    hosts.missing.extend(["gone", "@gone", "never", "@never"].map(String::from));
    let [reads, writes] = [Some(false), Some(true)];
    for (clients, expected) in [
        ("gone(rw) @gone(rw)", [None, None]),
        ("gone(rw) never(rw) *(ro)", [reads, reads]),
        ("gone(ro) 10.0.0.0/8(rw)", [reads, writes]),
        ("@gone(ro) *(rw)", [reads, writes]),
        ("never(ro) 10.0.0.0/8(rw) 10.0.0.2(rw)", [reads, writes]),
        ("@never(ro) 10.0.0.0/8(rw)", [writes, writes]),
        ("never(ro,no_root_squash) *(rw)", [reads, reads]),
        ("never(rw,all_squash,anonuid=0) *(rw)", [writes, writes]),
    ] {
        let exports = Exports::parse(&format!("/ {clients}")).unwrap().resolve(hosts.clone());
        let options = |client: &str| exports.admit(&exports.all()[0], client.parse().unwrap()).ok();
        let rights = ["10.0.0.1:700", "10.0.0.2:700"].map(|it| Some(options(it)?.is_writable));
        assert_eq!(rights, expected, "{clients}");
        assert!(
            options("10.0.0.1:700").is_none_or(|it| it.squashes_root && it.anonymous_uid == NOBODY)
        );
        assert!(exports.warnings()[0].contains("cannot be resolved"));
    }
}

#[test]
fn a_missing_name_restricts_the_clients_of_wider_rules_and_outer_exports() {
    let mut hosts = Hosts::default();
    hosts.missing.insert("never".into());
    let outcomes = [
        "/d *(rw,insecure) never(ro,no_root_squash)",
        "/d *(rw,insecure) never(rw,all_squash,anonuid=0)",
        "/d *(rw,insecure)\n/d/s never(ro)",
        "/ *(rw,insecure)\n/d never(ro)\n/d/s never(rw,all_squash)",
        "/d *(rw,insecure)\n/d/s never(rw)",
        "/e *(rw,insecure)\n/d/s never(ro)",
    ]
    .map(|lines| {
        let exports = Exports::parse(lines).unwrap().resolve(hosts.clone());
        let mut it = Loopback::new(Settings { exports, ..Settings::default() });
        it.volume.apply(Command::new("/d/s", Change::MakeDirectories(Mode::exactly(0o777))));
        let directory = mount(&mut it, "/d/s").ok()?;
        Some(create(&mut it, place(&directory, "f")).is_ok())
    });
    let [reads, writes] = [Some(false), Some(true)];
    assert_eq!(outcomes, [reads, writes, reads, reads, writes, None]);
}

#[test]
fn a_faulty_text_withdraws_rights_and_grants_none() {
    let [reads, writes] = [Some(false), Some(true)];
    for (faulty, expected) in [
        ("/d 10.0.0.2(ro)\n/e *(sycn)", [None, reads]),
        ("/d 10.0.0.2(rw,sycn)", [None, reads]),
        ("/d 10.0.0.2 (rw)", [None, reads]),
        ("/d 10.0.0.1(wr) 10.0.0.2(ro", [writes, reads]),
        ("/d 10.0.0.1(ro,sycn)", [reads, None]),
        ("/d -ro,sycn 10.0.0.1", [reads, None]),
        ("/d 10.0.0.2/(ro) *(rw)", [writes, reads]),
        ("/d *(rw,sec=krb5)", [None, None]),
    ] {
        let exports = Exports::parse("/d 10.0.0.1(rw) 10.0.0.2(ro)").unwrap().limited_by(faulty);
        let options = |client: &str| exports.admit(&exports.all()[0], client.parse().unwrap()).ok();
        let rights = ["10.0.0.1:700", "10.0.0.2:700"].map(|it| Some(options(it)?.is_writable));
        assert_eq!(rights, expected, "{faulty}");
    }
}

#[test]
fn with_subtree_check_no_handle_leads_past_a_directory_that_its_caller_may_not_search() {
    for (options, expected) in [
        ("subtree_check", Err(Status::Denied)),
        ("subtree_check,no_root_squash", Ok(())),
        ("no_subtree_check", Ok(())),
    ] {
        let mut it = exporting(&format!("/data *(rw,{options})"));
        let apply = |it: &mut Loopback, path, change| {
            assert!(!it.volume.apply(Command::new(path, change)).is_refusal());
        };
        apply(&mut it, "/data/inner/deep", Change::MakeDirectories(Mode::exactly(0o777)));
        apply(&mut it, "/", Change::SetPermission(0o700));
        let top = mount(&mut it, "/data").unwrap();
        let deep = mount(&mut it, "/data/inner/deep").unwrap();
        let [hidden, linked] = ["f", "g"].map(|name| create(&mut it, place(&deep, name)).unwrap());
        create(&mut it, place(&top, "h")).unwrap();
        apply(&mut it, "/data/inner/deep/g", Change::LinkTo("/data/g".into()));
        apply(&mut it, "/data/inner", Change::SetPermission(0o700));

        assert_eq!(read(&mut it, span(&hidden, 0, 1)).map(drop), expected, "{options}");
        assert_eq!(look_up(&mut it, place(&deep, "f")).map(drop), expected, "{options}");
        let rename = RenameArguments { from: place(&top, "h"), to: place(&deep, "h") };
        let status = call::<Status>(&mut it, NFSPROC3_RENAME, &rename);
        assert_eq!(status, expected.err().unwrap_or(Status::Ok), "{options}");
        assert!(read(&mut it, span(&linked, 0, 1)).is_ok(), "{options}");
    }
}

#[test]
fn by_default_a_guessed_handle_opens_nothing_and_a_used_one_goes_on() {
    for (options, guessed) in [
        ("rw", Err(Status::Denied)),
        ("rw,all_squash,no_root_squash", Err(Status::Denied)),
        ("rw,no_subtree_check", Ok(())),
    ] {
        let mut it = exporting(&format!("/data *({options})"));
        let inner = mount(&mut it, "/data/inner").unwrap();
        let used = create(&mut it, place(&inner, "used")).unwrap();
        read(&mut it, span(&used, 0, 1)).unwrap();
        // Files are numbered in order, so the guess may precede its file.
        let mut next = used.to_vec();
        *next.last_mut().unwrap() += 1;
        let next = next.into();
        assert_eq!(read(&mut it, span(&next, 0, 1)).map(drop), Err(Status::Stale));
        assert_eq!(create(&mut it, place(&inner, "secret")).unwrap(), next);
        let hide = Command::new("/data/inner", Change::SetPermission(0o700));
        assert!(!it.volume.apply(hide).is_refusal());

        assert_eq!(read(&mut it, span(&next, 0, 1)).map(drop), guessed, "{options}");
        assert!(read(&mut it, span(&used, 0, 1)).is_ok(), "{options}");
    }
}

#[test]
fn subtree_check_holds_in_a_snapshot_and_for_an_open_file_that_is_deleted() {
    use nfs::wire::v4::Operation::{Lookup, Putrootfh};
    for (mode, expected) in [(0o755, Ok(())), (0o700, Err(Status::Denied))] {
        let mut it = exporting("/ *(rw,subtree_check)");
        it.volume.names.begin_history();
        let inner = mount(&mut it, "/data/inner").unwrap();
        let file = create(&mut it, place(&inner, "f")).unwrap();
        let session = it.create_session("host", 1).unwrap();
        let walk = [Putrootfh, Lookup("data".into()), Lookup("inner".into())];
        run::<()>(&mut it, session, &[&walk[..], &[open("a", [1, 0], None)]].concat()).unwrap();
        for (path, change) in [
            ("/data/inner", Change::SetPermission(mode)),
            ("/data", Change::AllowSnapshots),
            ("/data", Change::CreateSnapshot("s".into())),
        ] {
            assert!(!it.volume.apply(Command::new(path, change)).is_refusal());
        }
        // The root of the client finds the handle in the snapshot while it is not squashed.
        let strict = it.gateway.clone();
        it.gateway = Gateway::new(Settings::default().into(), 1, None);
        let frozen = mount(&mut it, "/data/.snapshot/s/inner").unwrap();
        let frozen = look_up(&mut it, place(&frozen, "f")).unwrap().0;
        it.gateway = strict;
        let delete = Change::Delete { is_recursive: true, purges: false };
        assert!(!it.volume.apply(Command::new("/data/inner", delete)).is_refusal());
        for handle in [&frozen, &file] {
            assert_eq!(read(&mut it, span(handle, 0, 1)).map(drop), expected, "{mode:o}");
        }
    }
}
