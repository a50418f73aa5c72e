//! The requests for instances and clusters, and their responses.
//!
//! Their settings only describe them, so they are stored as the fields that a client has sent.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use bigtable_rows::{Administration, Code, Error, Instance, InstanceState, Name, limits};
use bytes::Bytes;

use super::admin::{one_instance, read_mask};
use super::backups::write_time;
use super::calls::{Call, check_name, only_fields, resource, text_at};
use super::operations::{Typed, write_operation};
use super::responses::Shape;
use crate::wire::{Field, Reader, Writer, encode};

/// The cluster of an instance that no client has created.
pub const IMPLICIT_CLUSTER: &str = "synod";

/// The fields of `Instance`.
const DISPLAY_NAME: u32 = 2;
const TYPE: u32 = 4;
const LABELS: u32 = 5;
const CREATE_TIME: u32 = 7;
const EDITION: u32 = 14;

/// The fields of `Cluster`.
const LOCATION: u32 = 2;
const SERVE_NODES: u32 = 4;
const STORAGE_TYPE: u32 = 5;
const ENCRYPTION_CONFIG: u32 = 6;
const CLUSTER_CONFIG: u32 = 7;
const SCALING_FACTOR: u32 = 9;

/// The field with the state of both, and the first value of their enums: READY, PRODUCTION or SSD.
const STATE: u32 = 3;
const USUAL: i64 = 1;

/// The numbers of the fields that lead to a nested one.
type Path = &'static [u32];

/// A change of an instance.
pub enum Edit {
    Create {
        settings: Bytes,
        clusters: BTreeMap<Name, Bytes>,
    },
    /// `is_partial` says which of the two methods has asked for it.
    Update {
        settings: Bytes,
        paths: Vec<Path>,
        is_partial: bool,
    },
    CreateCluster {
        id: Name,
        settings: Bytes,
    },
    UpdateCluster {
        id: Name,
        settings: Bytes,
        paths: Vec<Path>,
        is_partial: bool,
    },
    DeleteCluster {
        id: Name,
    },
}

pub fn get_instance(message: Reader) -> Result<Call, Error> {
    only_fields(message, "GetInstanceRequest", 1)?;
    let name = one_instance(resource(message, false)?)?;
    Call::new(Administration::GetInstance.on(name), Shape::Instance)
}

pub fn list_instances(message: Reader) -> Result<Call, Error> {
    only_fields(message, "ListInstancesRequest", 2)?;
    let project = check_name(text_at(message, 1)?, &["projects"])?;
    Call::new(Administration::ListInstances.on(format!("{project}/instances/")), Shape::Instances)
}

pub fn create_instance(whole: Reader) -> Result<Call, Error> {
    only_fields(whole, "CreateInstanceRequest", 4)?;
    let name = format!("{}/instances/{}", text_at(whole, 1)?, text_at(whole, 2)?);
    let name = check_name(&name, &["projects", "instances"])?;
    let (mut message, mut clusters) = (whole, BTreeMap::new());
    while let Some(field) = message.next()? {
        if field.number == 4 {
            let entry = field.message()?;
            let settings = entry.find(2)?.map(|it| read_cluster(it.message()?)).transpose()?;
            clusters.insert(text_at(entry, 1)?.into(), settings.unwrap_or_default());
            if clusters.len() > 1 {
                return Err(second_cluster());
            }
        }
    }
    if clusters.is_empty() {
        return Err(Error::invalid("An instance needs at least one cluster."));
    }
    let mut settings = Writer::new(0);
    settings.raw(&read_instance(whole.required(3, "instance")?)?);
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as i64;
    write_time(&mut settings, CREATE_TIME, now);
    edit(name, Edit::Create { settings: settings.into_fields(), clusters })
}

pub fn update_instance(message: Reader) -> Result<Call, Error> {
    let paths: Vec<Path> = vec![&[DISPLAY_NAME], &[TYPE]];
    let update = Edit::Update { settings: read_instance(message)?, paths, is_partial: false };
    edit(resource(message, false)?, update)
}

pub fn partial_update_instance(message: Reader) -> Result<Call, Error> {
    only_fields(message, "PartialUpdateInstanceRequest", 2)?;
    let instance = message.required(1, "instance")?;
    let paths = read_paths(message, |path| match path {
        "display_name" => Some(&[DISPLAY_NAME]),
        "type" => Some(&[TYPE]),
        "labels" => Some(&[LABELS]),
        "edition" => Some(&[EDITION]),
        _ => None,
    })?;
    let update = Edit::Update { settings: read_instance(instance)?, paths, is_partial: true };
    edit(resource(instance, false)?, update)
}

pub fn delete_instance(message: Reader) -> Result<Call, Error> {
    only_fields(message, "DeleteInstanceRequest", 1)?;
    let name = one_instance(resource(message, false)?)?;
    Call::new(Administration::DeleteInstance.on(name), Shape::Empty)
}

pub fn get_cluster(message: Reader) -> Result<Call, Error> {
    only_fields(message, "GetClusterRequest", 1)?;
    let (instance, id) = cluster_of(message)?;
    Call::new(Administration::GetInstance.on(instance), Shape::Cluster(id))
}

pub fn list_clusters(message: Reader) -> Result<Call, Error> {
    only_fields(message, "ListClustersRequest", 2)?;
    let instance = resource(message, false)?;
    let request = match instance.strip_suffix("/-") {
        Some(instances) => Administration::ListInstances.on(format!("{instances}/")),
        None => Administration::GetInstance.on(instance),
    };
    Call::new(request, Shape::Clusters)
}

pub fn create_cluster(message: Reader) -> Result<Call, Error> {
    only_fields(message, "CreateClusterRequest", 3)?;
    let settings = read_cluster(message.required(3, "cluster")?)?;
    let id = text_at(message, 2)?.into();
    edit(resource(message, false)?, Edit::CreateCluster { id, settings })
}

pub fn update_cluster(message: Reader) -> Result<Call, Error> {
    let (instance, id) = cluster_of(message)?;
    let paths: Vec<Path> = vec![&[SERVE_NODES], &[CLUSTER_CONFIG]];
    let settings = read_cluster(message)?;
    edit(instance, Edit::UpdateCluster { id, settings, paths, is_partial: false })
}

pub fn partial_update_cluster(message: Reader) -> Result<Call, Error> {
    only_fields(message, "PartialUpdateClusterRequest", 2)?;
    let cluster = message.required(1, "cluster")?;
    let (instance, id) = cluster_of(cluster)?;
    let paths = read_paths(message, cluster_path)?;
    let settings = read_cluster(cluster)?;
    edit(instance, Edit::UpdateCluster { id, settings, paths, is_partial: true })
}

pub fn delete_cluster(message: Reader) -> Result<Call, Error> {
    only_fields(message, "DeleteClusterRequest", 1)?;
    let (instance, id) = cluster_of(message)?;
    edit(instance, Edit::DeleteCluster { id })
}

impl Edit {
    /// Returns the instance after the change.
    pub fn apply(&self, mut instance: Instance) -> Result<Instance, Error> {
        let exists = |what| Error::new(Code::AlreadyExists, format!("The {what} already exists."));
        if !matches!(self, Edit::Create { .. }) {
            check_exists(&instance)?;
        }
        match self {
            Edit::Create { .. } if instance.state == InstanceState::Created => {
                return Err(exists(format!("instance {}", instance.name)));
            }
            Edit::Create { settings, clusters } => {
                instance.settings = settings.clone();
                // The clusters of an implicit instance have backups.
                instance.clusters.extend(clusters.clone());
            }
            Edit::Update { settings, paths, .. } => {
                instance.settings = update(&instance.settings, settings, paths)?;
            }
            Edit::CreateCluster { id, settings } => {
                if instance.state == InstanceState::Created {
                    let is_known = instance.clusters.contains_key(id);
                    return Err(if is_known {
                        exists(format!("cluster {id}"))
                    } else {
                        second_cluster()
                    });
                }
                instance.clusters.insert(id.clone(), settings.clone());
            }
            Edit::UpdateCluster { id, settings, paths, .. } => {
                let updated = update(&find_cluster(&instance, id)?, settings, paths)?;
                instance.clusters.insert(id.clone(), updated);
            }
            Edit::DeleteCluster { id } => {
                find_cluster(&instance, id)?;
                instance.clusters.remove(id);
                if instance.clusters.is_empty() {
                    let text = "An instance keeps its last cluster. Delete the instance instead.";
                    return Err(Error::new(Code::FailedPrecondition, text));
                }
            }
        }
        if instance.clusters.is_empty() {
            instance.clusters.insert(IMPLICIT_CLUSTER.into(), Bytes::new());
        }
        instance.state = InstanceState::Created;
        Ok(instance)
    }

    /// Returns the response, given the instance after the change.
    pub fn respond(&self, instance: &Instance) -> Vec<u8> {
        let (method, cluster) = match self {
            Edit::Create { .. } => ("CreateInstance", None),
            Edit::Update { is_partial: true, .. } => ("UpdateInstance", None),
            Edit::Update { .. } => return encode(|out| write_instance(out, instance)),
            Edit::CreateCluster { id, .. } => ("CreateCluster", Some(&**id)),
            Edit::UpdateCluster { id, is_partial: true, .. } => {
                ("PartialUpdateCluster", Some(&**id))
            }
            Edit::UpdateCluster { id, .. } => ("UpdateCluster", Some(&**id)),
            Edit::DeleteCluster { .. } => return encode(|_| {}),
        };
        write_change(instance, cluster, &format!("{method}-{}", instance.version))
    }
}

/// Returns the operation that has changed an instance or a cluster. Its verb has the name of its
/// metadata, a hyphen, and a number.
pub fn write_change(instance: &Instance, cluster: Option<&str>, verb: &str) -> Vec<u8> {
    let metadata = format!("{}Metadata", verb.split('-').next().unwrap_or_default());
    let metadata: Typed = (&metadata, &|_| {});
    let Some(id) = cluster else {
        let response: Typed = ("Instance", &|out| write_instance(out, instance));
        return write_operation(&instance.name, verb, metadata, Some(response));
    };
    let response: Typed = ("Cluster", &|out| write_cluster(out, instance, id));
    write_operation(&format!("{}/clusters/{id}", instance.name), verb, metadata, Some(response))
}

pub fn check_exists(instance: &Instance) -> Result<(), Error> {
    if instance.state == InstanceState::Deleted {
        return Err(Error::no_instance(&instance.name));
    }
    Ok(())
}

/// Returns the settings of a cluster.
pub fn find_cluster(instance: &Instance, id: &str) -> Result<Bytes, Error> {
    match instance.clusters.get(id) {
        Some(settings) => Ok(settings.clone()),
        None if instance.state == InstanceState::Implicit => Ok(Bytes::new()),
        None => Err(Error::no_cluster(&format!("{}/clusters/{id}", instance.name))),
    }
}

pub fn cluster_ids(instance: &Instance) -> Vec<Name> {
    if instance.clusters.is_empty() {
        return vec![IMPLICIT_CLUSTER.into()];
    }
    instance.clusters.keys().cloned().collect()
}

/// Writes the fields of an `Instance`. Its settings come last, and so replace the defaults.
pub fn write_instance(out: &mut Writer, instance: &Instance) {
    out.text(1, &instance.name);
    out.text(DISPLAY_NAME, instance.name.rsplit('/').next().unwrap_or_default());
    out.int(STATE, USUAL);
    out.int(TYPE, USUAL);
    out.raw(&instance.settings);
}

/// Writes the fields of a `Cluster`. Its settings come last, and so replace the defaults.
pub fn write_cluster(out: &mut Writer, instance: &Instance, id: &str) {
    let project = instance.name.split('/').nth(1).unwrap_or_default();
    out.text(1, &format!("{}/clusters/{id}", instance.name));
    out.text(LOCATION, &format!("projects/{project}/locations/local"));
    out.int(STATE, USUAL);
    out.int(STORAGE_TYPE, USUAL);
    out.raw(instance.clusters.get(id).map_or(&[], |settings| settings));
}

fn edit(instance: Name, edit: Edit) -> Result<Call, Error> {
    Call::new(Administration::GetInstance.on(one_instance(instance)?), Shape::Edit(edit))
}

/// Returns the instance and the ID of the cluster that field 1 names.
fn cluster_of(message: Reader) -> Result<(Name, Name), Error> {
    let name = check_name(text_at(message, 1)?, &["projects", "instances", "clusters"])?;
    let (instance, id) = name.rsplit_once("/clusters/").unwrap_or_default();
    Ok((instance.into(), id.into()))
}

/// Returns the settings in an `Instance`. Each is checked, since other clients will decode it.
fn read_instance(mut message: Reader) -> Result<Bytes, Error> {
    limits::check(message.size(), limits::INSTANCE_BYTES, "bytes in an instance")?;
    let mut out = Writer::new(message.size());
    while let Some(field) = message.next()? {
        match field.number {
            DISPLAY_NAME => out.text(DISPLAY_NAME, field.text()?),
            TYPE | EDITION => out.int(field.number, field.int()?),
            LABELS => {
                let (key, value) = (text_at(field.message()?, 1)?, text_at(field.message()?, 2)?);
                out.message(LABELS, |out| {
                    out.text(1, key);
                    out.text(2, value);
                });
            }
            // The name, the fields that are only for output, and the tags, which are never shown.
            1 | STATE | CREATE_TIME | 8 | 11 | 12 => {}
            _ => return Err(field.unsupported("Instance")),
        }
    }
    Ok(out.into_fields())
}

/// Returns the settings in a `Cluster`.
fn read_cluster(mut message: Reader) -> Result<Bytes, Error> {
    limits::check(message.size(), limits::INSTANCE_BYTES, "bytes in a cluster")?;
    let mut out = Writer::new(message.size());
    while let Some(field) = message.next()? {
        match field.number {
            LOCATION => out.text(LOCATION, field.text()?),
            SERVE_NODES | STORAGE_TYPE | SCALING_FACTOR => out.int(field.number, field.int()?),
            CLUSTER_CONFIG => {
                // Its numbers are in the limits and the targets of its autoscaling.
                check_numbers(field, 3)?;
                out.bytes(CLUSTER_CONFIG, field.slice()?);
            }
            ENCRYPTION_CONFIG if !text_at(field.message()?, 1)?.is_empty() => {
                return Err(Error::unimplemented("Synod encrypts no files. Name no kms_key_name."));
            }
            1 | STATE | ENCRYPTION_CONFIG => {}
            _ => return Err(field.unsupported("Cluster")),
        }
    }
    Ok(out.into_fields())
}

/// Checks that a field has this many levels of messages, and then only numbers.
fn check_numbers(field: Field, levels: u32) -> Result<(), Error> {
    if levels == 0 {
        return field.int().map(drop);
    }
    let mut message = field.message()?;
    while let Some(inner) = message.next()? {
        if !(1..=3).contains(&inner.number) {
            return Err(inner.unsupported("cluster_config"));
        }
        check_numbers(inner, levels - 1)?;
    }
    Ok(())
}

/// Reads the `update_mask` in field 2.
fn read_paths(message: Reader, find: fn(&str) -> Option<Path>) -> Result<Vec<Path>, Error> {
    let names = message.find(2)?.map(read_mask).transpose()?.unwrap_or_default();
    if names.is_empty() {
        return Err(Error::invalid("The request needs an update_mask."));
    }
    let refuse = |name: &str| Error::invalid(format!("{name:.80} cannot be updated."));
    names.into_iter().map(|name| find(name).ok_or_else(|| refuse(name))).collect()
}

fn cluster_path(name: &str) -> Option<Path> {
    Some(match name.strip_prefix("cluster_config.cluster_autoscaling_config.").unwrap_or(name) {
        "serve_nodes" => &[SERVE_NODES],
        "cluster_config" | "cluster_config.cluster_autoscaling_config" => &[CLUSTER_CONFIG],
        "autoscaling_limits" => &[CLUSTER_CONFIG, 1, 1],
        "autoscaling_limits.min_serve_nodes" => &[CLUSTER_CONFIG, 1, 1, 1],
        "autoscaling_limits.max_serve_nodes" => &[CLUSTER_CONFIG, 1, 1, 2],
        "autoscaling_targets" => &[CLUSTER_CONFIG, 1, 2],
        "autoscaling_targets.cpu_utilization_percent" => &[CLUSTER_CONFIG, 1, 2, 2],
        "autoscaling_targets.storage_utilization_gib_per_node" => &[CLUSTER_CONFIG, 1, 2, 3],
        _ => return None,
    })
}

/// Returns the old fields, with the new ones in the places that the paths name.
fn update(old: &Bytes, new: &Bytes, paths: &[Path]) -> Result<Bytes, Error> {
    paths.iter().try_fold(old.clone(), |old, path| replace(&old, new, path))
}

fn replace(old: &Bytes, new: &Bytes, path: &[u32]) -> Result<Bytes, Error> {
    let (number, rest) = path.split_first().expect("A path has a field.");
    let mut out = Writer::new(old.len() + new.len());
    out.copy_fields(Reader::new(old), |it| it != *number)?;
    if rest.is_empty() {
        out.copy_fields(Reader::new(new), |it| it == *number)?;
    } else {
        let inner =
            |fields| Reader::new(fields).find(*number)?.map_or(Ok(Bytes::new()), Field::bytes);
        out.bytes(*number, &replace(&inner(old)?, &inner(new)?, rest)?);
    }
    Ok(out.into_fields())
}

fn second_cluster() -> Error {
    Error::unimplemented(
        "An instance has one cluster, because a second one would add no replica. GFS keeps the \
         replicas of all tables.",
    )
}
