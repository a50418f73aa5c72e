//! The operations that show chunks and chunkservers.

use gfs::{ChunkStatus, ServerStatus};
use gfs_names::Read;
use model::NodeId;
use serde_json::{Value, json};

use super::call::Call;
use super::error::{Error, Result};
use super::request::{Form, Span};
use super::response::{self, Response};

/// The maximum number of blocks in one response: 1 TiB in chunks of 64 MiB.
const MAX_BLOCKS: usize = 16384;

pub async fn locate(call: &Call, span: Span, form: Form) -> Result<Response> {
    let status = call.status(Read::OpenToRead).await?;
    let mut range = span.within(status.length);
    let mut chunks = Vec::new();
    while !range.is_empty() && (form != Form::Chunks || chunks.is_empty()) {
        let batch = call.files.locate(status.file, range.clone()).await?;
        range.start =
            batch.last().map_or(range.end, |it| (it.start + it.length).max(range.start + 1));
        chunks.extend(batch);
        if chunks.len() > MAX_BLOCKS {
            return Err(Error::argument(format!(
                "The range has more than {MAX_BLOCKS} blocks. Give a smaller length."
            )));
        }
    }
    if form == Form::Chunks {
        return Ok(response::json(&json!({ "Chunks": Vec::from_iter(chunks.iter().map(chunk)) })));
    }
    let servers = call.files.servers().await?;
    let describe = if form == Form::BlockLocations { block_location } else { located_block };
    let blocks = Vec::from_iter(chunks.iter().map(|chunk| {
        describe(
            chunk,
            &Vec::from_iter(servers.iter().filter(|it| chunk.servers.contains(&it.node))),
        )
    }));
    Ok(response::json(&match form {
        Form::BlockLocations => json!({ "BlockLocations": { "BlockLocation": blocks } }),
        _ => json!({ "LocatedBlocks": {
            "fileLength": status.length,
            "isLastBlockComplete": true,
            "isUnderConstruction": false,
            "lastLocatedBlock": blocks.last().filter(|_| range.end == status.length),
            "locatedBlocks": blocks,
        } }),
    }))
}

pub async fn capacity(call: &Call) -> Result<Response> {
    let servers = call.files.servers().await?;
    let live = || servers.iter().filter(|server| server.is_alive);
    let capacity: u64 = live().map(|server| server.capacity).sum();
    let remaining: u64 = live().map(|server| server.free).sum();
    let used = capacity.saturating_sub(remaining);
    let status = json!({ "capacity": capacity, "remaining": remaining, "used": used });
    Ok(response::json(&json!({ "FsStatus": status })))
}

pub async fn servers(call: &Call) -> Result<Response> {
    let server = |it: &ServerStatus| {
        json!({
            "address": it.clients,
            "capacity": it.capacity,
            "chunks": it.chunks,
            "free": it.free,
            "isAlive": it.is_alive,
            "isDraining": it.is_draining,
            "name": it.name,
            "node": it.node.0,
            "rack": it.rack,
        })
    };
    let servers = call.files.servers().await?;
    let servers = Vec::from_iter(servers.iter().map(server));
    let cluster = format!("{:016x}", call.files.cluster());
    Ok(response::json(&json!({ "Cluster": cluster, "Servers": servers })))
}

pub async fn drain(call: &Call, node: NodeId, drains: bool) -> Result<Response> {
    call.caller.check_superuser("drain")?;
    if !call.files.servers().await?.iter().any(|server| server.node == node) {
        return Err(Error::argument(format!(
            "There is no node {}. GETSERVERS lists them.",
            node.0
        )));
    }
    if !call.files.drain(node, drains).await? {
        return Err(Error::argument(format!(
            "The removal of {node} has begun and may still commit, so it takes no chunks. Finish \
             it with `synod gfs members PEER --remove {node}`. The machine can then join again."
        )));
    }
    Ok(response::empty())
}

fn chunk(chunk: &ChunkStatus) -> Value {
    let numbers = |nodes: &[NodeId]| Vec::from_iter(nodes.iter().map(|node| node.0));
    json!({
        "chunk": chunk.chunk,
        "damaged": numbers(&chunk.damaged),
        "isHole": chunk.is_hole,
        "length": chunk.length,
        "replication": chunk.replication,
        "servers": numbers(&chunk.servers),
        "start": chunk.start,
        "version": chunk.version.to_string(),
    })
}

fn block_location(chunk: &ChunkStatus, servers: &[&ServerStatus]) -> Value {
    let each =
        |text: fn(&ServerStatus) -> String| Vec::from_iter(servers.iter().map(|it| text(it)));
    json!({
        "cachedHosts": [],
        "corrupt": is_corrupt(chunk),
        "hosts": each(|it| host_and_port(it).0.into()),
        "length": chunk.length,
        "names": each(|it| it.clients.clone()),
        "offset": chunk.start,
        "storageTypes": each(|_| "DISK".into()),
        "topologyPaths": each(|it| format!("{}/{}", rack(it), it.clients)),
    })
}

fn located_block(chunk: &ChunkStatus, servers: &[&ServerStatus]) -> Value {
    let location = |it: &&ServerStatus| {
        let (host, port) = host_and_port(it);
        json!({
            "hostName": host,
            "infoPort": port,
            "ipAddr": host,
            "ipcPort": port,
            "name": it.clients,
            "networkLocation": rack(it),
            "storageID": it.name,
            "xferPort": port,
        })
    };
    json!({
        "block": {
            "blockId": chunk.chunk,
            "blockPoolId": "gfs",
            "generationStamp": 0,
            "numBytes": chunk.length,
        },
        // Hadoop's client needs a token here. This one has four empty fields.
        "blockToken": { "urlString": "AAAAAA" },
        "cachedLocations": [],
        "isCorrupt": is_corrupt(chunk),
        "locations": Vec::from_iter(servers.iter().map(location)),
        "startOffset": chunk.start,
        "storageTypes": vec!["DISK"; servers.len()],
    })
}

fn is_corrupt(chunk: &ChunkStatus) -> bool {
    chunk.servers.is_empty() && !chunk.damaged.is_empty()
}

fn host_and_port(server: &ServerStatus) -> (&str, u16) {
    let (host, port) = server.clients.rsplit_once(':').unwrap_or((&server.clients, ""));
    (host.trim_matches(['[', ']']), port.parse().unwrap_or(0))
}

fn rack(server: &ServerStatus) -> String {
    match server.rack.trim_start_matches('/') {
        "" => "/default-rack".into(),
        rack => format!("/{rack}"),
    }
}
