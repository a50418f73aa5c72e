//! Tests on small functions and on the project itself. Whether mutants are caught is measured, not
//! tested.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

use crate::equivalent::{Equivalents, entry_of};
use crate::mutants::{self, Mutant};
use crate::operators::Use;
use crate::{operators, sites, switches, targets};

/// Returns the changes of all functions in some code.
fn changes(code: &str) -> Vec<String> {
    let file = targets::parse(code, "code").expect("The code is valid.");
    let functions = file.items.iter().filter_map(|item| match item {
        syn::Item::Fn(function) => Some(function),
        _ => None,
    });
    let sites = functions.flat_map(|f| sites::in_function(code, Use::Nothing, &f.block));
    let changes = sites.flat_map(|site| site.changes);
    let describe = |change: operators::Change| {
        format!("{} → {}", &code[change.shown.0.clone()], change.shown.1)
    };
    changes.map(describe).collect()
}

#[test]
fn a_function_has_the_changes_that_a_reader_expects() {
    let found = changes(
        "fn count_vote(&mut self, from: NodeId, out: &mut Out<Self>) {
             if self.is_stale(from) {
                 return;
             }
             votes.insert(from);
             self.round = self.round.max(round);
             if votes.len() >= quorum && self.term == term {
                 out.send_durable(from, Message::Ready);
             }
         }",
    );
    let expected = [
        "self.is_stale(from) → true",
        "return; → removed",
        "votes.insert(from); → removed",
        "self.round = self.round.max(round); → removed",
        "self.round.max(round) → round",
        "votes.len() >= quorum → true",
        "votes.len() >= quorum → votes.len() > quorum",
        "self.term == term → true",
        "self.term == term → self.term >= term",
        "out.send_durable(from, Message::Ready); → removed",
        "out.send_durable(from, Message::Ready) → out.send(from, Message::Ready)",
    ];
    assert_eq!(found, expected);
}

#[test]
fn code_of_hand_written_mutants_is_left_alone() {
    let found = changes(
        "fn quorum(&self) {
             let takes_less = self.is_mutant(Mutant::FewerVotes);
             if takes_less && self.votes > 1 {
                 self.win(0);
             }
             match self.mutant {
                 Some(Mutant::ForgetTerm) => self.term = 0,
                 _ => self.save(),
             }
             let quorum = self.majority() - usize::from(self.is_mutant(Mutant::FewerCopies));
         }",
    );
    assert_eq!(found, ["self.save() → removed"]);
}

type Project = (BTreeMap<String, targets::Target>, Vec<Mutant>);

static PROJECT: LazyLock<Project> = LazyLock::new(project);

fn project() -> Project {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let targets = targets::read(&root).expect("The project can be read.");
    let mutants = mutants::find(&root, &targets).expect("The project can be parsed.");
    (targets, mutants)
}

/// Every file with all its switches is valid Rust, and contains its original code in order.
#[test]
fn files_with_switches_can_be_parsed() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let (targets, mutants) = &*PROJECT;
    for target in targets.values() {
        let own = mutants.iter().filter(|mutant| mutant.targets.contains(&target.name));
        let count = own.count();
        assert!(count > 0, "{} has only {count} mutants.", target.name);
        for file in &target.files {
            let own: Vec<&Mutant> = mutants.iter().filter(|m| m.name.file == *file).collect();
            let text = targets::read_file(&root, file).expect("The file can be read.");
            let switched = switches::add(&text, &own);
            targets::parse(&switched.text, file).expect("The switches are valid Rust.");
            assert_eq!(switched.own.len(), own.len(), "Each mutant of {file} has its own code.");
        }
    }
}

#[test]
fn a_sample_of_a_system_depends_on_its_seed_and_spares_the_lab() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut targets = targets::read(&root).expect("The project can be read.");
    targets.retain(|name, _| name == "rpc");
    let all = mutants::find(&root, &targets).expect("The project can be parsed.");
    assert!(all.iter().all(|mutant| !mutant.name.file.contains("/lab/")));
    let sample = |seed| {
        let mut sample = all.clone();
        mutants::sample(&mut sample, 20, seed);
        Vec::from_iter(sample.iter().map(|mutant| mutant.number))
    };
    assert_eq!(sample(1).len(), 20);
    assert_eq!(sample(1), sample(1));
    assert_ne!(sample(1), sample(2));
}

/// A list of equivalent mutants must not outlive the code that it describes.
#[test]
fn equivalent_mutants_exist() {
    let (targets, mutants) = &*PROJECT;
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("equivalent");
    let mut outdated = Vec::new();
    for entry in std::fs::read_dir(&folder).expect("The lists can be read.") {
        let name = entry.expect("The lists can be read.").file_name();
        let name = name.to_string_lossy();
        let target = name.strip_suffix(".txt").expect("A list is a text file.");
        assert!(targets.contains_key(target), "{name} belongs to no protocol.");
        let own: Vec<&Mutant> = mutants.iter().filter(|m| m.targets.contains(target)).collect();
        let list = Equivalents::read(&folder, target).expect("Every entry has a reason.");
        outdated.extend(list.outdated(&own).iter().map(|entry| format!("{name}: {entry}")));
    }
    assert!(outdated.is_empty(), "These mutants do not exist: {outdated:#?}");
    assert!(mutants.iter().all(|mutant| !entry_of(&mutant.name).contains('\n')));
}
