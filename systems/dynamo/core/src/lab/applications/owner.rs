//! An application that sends all commands to two keys of its own, and expects Redis' replies.
//!
//! After an abandoned write it deletes its keys at the same node, which must end that write. It
//! takes new keys if that node is gone, or if a sloppy quorum has missed a write.

use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::{Author, Dot, Edit, Reply, Stamp, commands};
use model::Random;

use super::link::{Link, Words, flatten, words};
use super::pick;
use super::port::Port;
use super::tasks::all;
use crate::connection::errors::is_refusal;
use crate::key::Key;
use crate::lab::reference::{Arguments, Database, Form, GENERIC, TYPES};
use crate::request::Quorum;

struct Owner<'a> {
    link: Link<'a>,
    keys: &'a [String; 2],
    model: Database,
    /// The commands of the type that it mostly uses.
    forms: &'static [Form],
}

struct Line<'a> {
    form: &'static Form,
    arguments: Arguments<'a>,
    words: Words,
}

pub async fn run(port: &Port, name: &str, random: &mut Random) -> Result<(), String> {
    let quorum = *pick(&[Quorum::Sloppy, Quorum::Strict], random);
    let mut generation = 0;
    while port.think(random).await {
        generation += 1;
        let keys = &["a", "b"].map(|letter| format!("{name}-{generation}{letter}"));
        let mut link = Link::new(port, port.choose_server(random).await, quorum);
        if random.chance(1, 4) {
            // Larger quorums keep all guarantees.
            link.consistency.read += random.below(2) as u8;
            link.consistency.write += random.below(2) as u8;
        }
        let forms = *pick(&TYPES, random);
        Owner { link, keys, model: Database::default(), forms }.work(port, random).await?;
    }
    Ok(())
}

impl<'a> Owner<'a> {
    /// Works until the run ends, or the state of its keys is unknown.
    async fn work(mut self, port: &Port, random: &mut Random) -> Result<(), String> {
        while port.think(random).await {
            if !port.is_up(self.link.server) || random.chance(1, 4) {
                self.link.server = port.choose_server(random).await;
            }
            let lines = Vec::from_iter((0..=random.below(3)).map(|_| self.draw(random)));
            if random.chance(1, 24) {
                port.strand_next_write(lines[0].arguments.key);
            }
            if !self.compare(lines, random.chance(1, 2)).await? || random.chance(1, 32) {
                if !self.delete_keys().await {
                    return Ok(());
                }
                self.forms = *pick(&TYPES, random);
            }
        }
        port.calm().await;
        self.link.server = port.choose_server(random).await;
        let reads = self.keys.iter().map(|key| line(&self.forms[0], key, key, random)).collect();
        self.compare(reads, false).await.map(drop)
    }

    fn draw(&self, random: &mut Random) -> Line<'a> {
        let form = match random.below(20) {
            0 => pick(pick::<&[Form]>(&TYPES, random), random),
            1..4 => pick(GENERIC, random),
            4..8 => &self.forms[0],
            8..12 => &self.forms[1],
            _ => pick(self.forms, random),
        };
        let [key, other] = [pick(self.keys, random), pick(self.keys, random)];
        line(form, key, other, random)
    }

    /// Executes commands in the cluster and in the model. Returns whether the state is still known.
    async fn compare(
        &mut self,
        lines: Vec<Line<'_>>,
        is_transaction: bool,
    ) -> Result<bool, String> {
        let commands = Vec::from_iter(lines.iter().map(|line| line.words.clone()));
        let replies = if is_transaction {
            self.link.transaction(&commands).await
        } else {
            self.link.pipeline(&commands).await
        };
        let has_failed = self.link.has_failed.take();
        for (Line { form, arguments, words }, reply) in lines.into_iter().zip(replies) {
            if is_refusal(&reply) {
                continue;
            }
            if self.link.has_missed.get() || (has_failed && reply.is_error()) {
                return Ok(false);
            }
            let served = flatten(&reply);
            let expected = self.model.execute(form, &Arguments { reply: &served, ..arguments });
            if served != expected {
                let command = Reply::bulks(words);
                return Err(format!("{command} replies {reply}, but Redis replies [{expected}]."));
            }
        }
        Ok(true)
    }

    /// Returns whether the keys are known to be deleted.
    async fn delete_keys(&mut self) -> bool {
        let keys = self.keys.iter().flat_map(|name| [(0, name), (1, name)]);
        all(keys.map(|(database, name)| {
            let key = Key::new(database, name.clone().into());
            self.link.execute(key, vec![words(&format!("del {name}"))])
        }))
        .await;
        self.model = Database::default();
        !self.link.has_failed.get() && !self.link.has_missed.get()
    }
}

fn line<'a>(form: &'static Form, key: &'a str, other: &'a str, random: &mut Random) -> Line<'a> {
    let member = *pick(&["w", "x", "y", "z"], random);
    let number = 1 + random.below(4) as i64;
    let pattern = *pick(&Vec::from_iter(form.0.split('|')), random);
    let words = pattern.split(' ').map(|word| match word {
        "K" => key.to_string().into(),
        "L" => other.to_string().into(),
        "M" => member.into(),
        "N" => number.to_string().into(),
        "P" => payload(),
        _ => word.into(),
    });
    let arguments = Arguments { key, other, member, number, reply: "" };
    Line { form, arguments, words: words.collect() }
}

fn payload() -> Bytes {
    let mut object = Arc::default();
    let author = Author { dot: Dot::default(), stamp: Stamp::default(), now: 0 };
    let edit = &mut Edit::new(&mut object, author);
    commands::execute(&words("set k 7"), edit);
    let Reply::Bulk(payload) = commands::execute(&words("dump k"), edit) else {
        panic!("A string has no dump.");
    };
    payload
}
