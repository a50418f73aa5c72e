//! Creates the keys of all nodes of a new cluster.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use model::{NodeId, NodeSet};
use node::tls::Pins;
use node::{Error, private};

use super::file::{MemberKeys, NodeKeys, Scheme};
use crate::order::StoreOrder;

/// Writes a private file for each node to a folder, and returns their common fingerprint.
///
/// # Errors
/// Fails if a cluster cannot have that many nodes, one of the files exists, or the disk fails.
pub fn create_keys(folder: &Path, nodes: u16, scheme: Scheme) -> Result<String, Error> {
    let (least, most) = (StoreOrder::Pbft.usual_nodes().into(), NodeSet::CAPACITY);
    if !(least..=most).contains(&nodes.into()) {
        return Err(Error::Config(format!(
            "a cluster with keys has {least} to {most} nodes, not {nodes}: it takes 3f + 1 nodes \
             to tolerate f that lie"
        )));
    }
    let mut files = NodeId::first(most).map(|node| NodeKeys::file_in(folder, node));
    if let Some(file) = files.find(|file| file.symlink_metadata().is_ok()) {
        return Err(Error::Config(format!(
            "{} exists, and a cluster cannot start without its keys: choose another directory",
            file.display()
        )));
    }
    let all = generate(nodes, scheme)?;
    write(folder, &all).map_err(|error| {
        Error::Config(format!("cannot write keys to {}: {error}", folder.display()))
    })?;
    Ok(all[0].fingerprint())
}

fn generate(nodes: u16, scheme: Scheme) -> Result<Vec<NodeKeys>, Error> {
    let (mut all, mut members) = (Vec::new(), Vec::new());
    for node in NodeId::first(nodes.into()) {
        let mut secret = [0; 32];
        let drawn = aws_lc_rs::rand::fill(&mut secret);
        drawn.map_err(|_| Error::Config("the operating system has no random numbers".into()))?;
        let (certificate, tls_key) = Pins::generate(node)?;
        members.push(MemberKeys { public: public_key(secret, scheme)?, certificate });
        all.push(NodeKeys { node, scheme, secret, tls_key, members: Vec::new() });
    }
    Ok(all.into_iter().map(|keys| NodeKeys { members: members.clone(), ..keys }).collect())
}

#[cfg(feature = "all-engines")]
fn public_key(secret: [u8; 32], scheme: Scheme) -> Result<Vec<u8>, Error> {
    Ok(signatures::SecretKey::from_bytes(secret).public(scheme.into()).to_bytes())
}

#[cfg(not(feature = "all-engines"))]
fn public_key(_: [u8; 32], _: Scheme) -> Result<Vec<u8>, Error> {
    Err(crate::order::not_built("signatures"))
}

fn write(folder: &Path, all: &[NodeKeys]) -> io::Result<()> {
    private::create_dir_all(folder)?;
    for keys in all {
        let path = NodeKeys::file_in(folder, keys.node);
        let mut file = private::options().write(true).create_new(true).open(path)?;
        file.write_all(&keys.encode())?;
        file.sync_all()?;
    }
    File::open(folder)?.sync_all()
}
