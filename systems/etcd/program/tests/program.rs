//! `synod-etcd` as the only installed program, and beside `synod`.

use testkit::Installation;

fn installed() -> Installation {
    Installation::new(crate::PROGRAM, "synod-etcd")
}

/// Returns arguments that this build leaves to `synod`.
fn foreign_commands() -> Vec<&'static [&'static str]> {
    let mut commands: Vec<&[&str]> = vec![&["learn", "--json"]];
    if !cfg!(feature = "lab") {
        commands.extend([
            &["chaos", "--help"][..],
            &["sim", "store"],
            &["bench", "--chart=a.html"],
        ]);
    }
    commands
}

#[test]
fn hints_name_this_program() {
    let program = installed();
    for (arguments, hint) in [
        (&["--help"][..], "synod-etcd up"),
        (&["bench", "--help"], "synod-etcd bench put"),
        (&["restore", "--help"], "`synod-etcd up --data`"),
        (&["serve", "--help"], "Usage: synod-etcd serve"),
        (&["serve", "stray"], "`synod-etcd serve --help`"),
        (&["up", "--base-port=65535"], "synod-etcd: 3 nodes"),
    ] {
        let (_, text) = program.run(arguments);
        assert!(text.contains(hint), "{arguments:?}: {text}");
    }
}

#[test]
fn the_long_version_begins_with_the_short_one_and_names_the_commit() {
    let program = installed();
    let (short, long) = (program.run(&["-V"]).1, program.run(&["--version"]).1);
    assert_eq!(short, format!("synod-etcd {}\n", env!("CARGO_PKG_VERSION")));
    assert!(long.starts_with(&format!("{short}commit: ")), "{long}");
    let has_git = std::fs::exists(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../.git")).unwrap();
    assert_eq!(long.contains("unknown"), !has_git, "{long}");
}

#[test]
fn the_text_of_a_user_stays_as_it_is_beside_a_hint() {
    let (program, folder) = (installed(), tempfile::tempdir().unwrap());
    let data = folder.path().join("my synod up");
    std::fs::create_dir(&data).unwrap();
    std::fs::write(data.join("RESTORING"), "").unwrap();
    let data = data.to_str().unwrap();
    let ports = format!("--base-port={}", testkit::free_ports(3));
    for (arguments, hint) in [
        (&["up", "--data", data, &ports][..], "`synod-etcd restore` again"),
        (&["serve", data], "`synod-etcd serve --help`"),
        (&["serve", data, "--json"], "`synod-etcd serve --help`"),
    ] {
        let (_, text) = program.run(arguments);
        assert!(text.contains(data) && text.contains(hint), "{arguments:?}: {text}");
    }
}

#[test]
fn other_commands_go_to_synod() {
    let program = installed();
    program.add_script("path/synod", "echo \"$@\"; exit 42");
    for arguments in foreign_commands() {
        assert_eq!(program.run(arguments), (Some(42), arguments.join(" ") + "\n"));
    }
    assert!(program.run(&["restor"]).1.contains("'restore'"));
}

#[test]
fn without_synod_the_error_says_how_to_build_it() {
    // Under the name of the other program, it must not pass commands to itself.
    for program in [installed(), Installation::new(crate::PROGRAM, "synod")] {
        for arguments in foreign_commands() {
            let (code, error) = program.run(arguments);
            assert!(code == Some(2) && error.contains("cargo build --release -p synod"), "{error}");
        }
    }
}
