//! Instances. Each is the prefix of some tables and backups, and exists until a client deletes it.
//!
//! An instance that no client has created accepts any cluster's name, and is listed once it has a
//! table or a backup. The last 1,000 deleted instances stay absent until they get a table.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use alloc::{format, vec};

use bigtable_rows::{Code, Error, Instance, InstanceState, Name, Response, limits};

use super::Master;
use super::catalog::Row;
use crate::context::Context;

impl Master {
    pub(super) fn instance(&self, name: &str) -> Instance {
        let mut instance = self.catalog.instances.get(name).cloned().unwrap_or_default();
        instance.name = name.into();
        let has_table = || self.catalog.tables_in(&format!("{name}/")).next().is_some();
        if instance.state == InstanceState::Deleted && has_table() {
            instance.state = InstanceState::Implicit;
        }
        // An implicit instance takes a backup in any cluster, which from then on exists.
        let prefix = format!("{name}/clusters/");
        for backup in self.catalog.backups_in(&prefix) {
            let id = backup.name[prefix.len()..].split('/').next().unwrap_or_default();
            instance.clusters.entry(id.into()).or_default();
        }
        instance
    }

    pub(super) fn list_instances(&self, prefix: &str) -> Response {
        let catalog = &self.catalog;
        let names = catalog.instances.keys().chain(catalog.names.keys());
        let ids = names.chain(catalog.backups.keys()).filter_map(|it| it.strip_prefix(prefix));
        let ids = BTreeSet::from_iter(ids.filter_map(|rest| rest.split('/').next()));
        let instances = ids.into_iter().map(|id| self.instance(&format!("{prefix}{id}")));
        Response::Instances(instances.filter(|it| it.state != InstanceState::Deleted).collect())
    }

    pub(super) fn put_instance(&mut self, name: &Name, new: Instance) -> Result<Response, Error> {
        let old = self.instance(name);
        if old.version != new.version {
            let text = format!("Another client has changed the instance {name}. Try again.");
            return Err(Error::new(Code::Aborted, text));
        }
        if old.state != InstanceState::Created {
            let created = self.instances_in(InstanceState::Created).count();
            limits::check(created + 1, limits::INSTANCES, "instances")?;
        }
        for id in old.clusters.keys().filter(|id| !new.clusters.contains_key(*id)) {
            self.check_no_backups(&format!("{name}/clusters/{id}"))?;
        }
        let rows = self.instance_rows(name, new);
        self.commit(rows);
        Ok(Response::Instances(vec![self.instance(name)]))
    }

    pub(super) fn delete_instance(
        &mut self,
        name: &Name,
        cx: &mut Context<'_>,
    ) -> Result<(), Error> {
        if self.instance(name).state == InstanceState::Deleted {
            return Err(Error::no_instance(name));
        }
        self.check_no_backups(name)?;
        let tables = Vec::from_iter(self.catalog.tables_in(&format!("{name}/")));
        tables.iter().try_for_each(|id| self.check_deletable(*id))?;
        let mut deleted = Instance::default();
        deleted.state = InstanceState::Deleted;
        let mut rows = self.instance_rows(name, deleted);
        // The oldest deletion is forgotten, so that tests with random names leave a bounded trace.
        let earlier = Vec::from_iter(self.instances_in(InstanceState::Deleted));
        if earlier.len() >= limits::INSTANCES {
            let others = earlier.into_iter().filter(|it| it.name != *name);
            let oldest = others.min_by_key(|it| it.version);
            rows.extend(oldest.map(|it| Row::Instance(it.name.clone(), None)));
        }
        self.change_tables(rows, &tables, cx);
        Ok(())
    }

    /// Refuses the name of a backup in an instance or a cluster that does not exist.
    pub(super) fn check_cluster_of(&self, backup: &str) -> Result<(), Error> {
        let cluster = backup.rsplit_once("/backups/").map_or("", |(cluster, _)| cluster);
        let Some((name, id)) = cluster.rsplit_once("/clusters/") else { return Ok(()) };
        let instance = self.instance(name);
        match instance.state {
            InstanceState::Deleted => Err(Error::no_instance(name)),
            InstanceState::Created if !instance.clusters.contains_key(id) => {
                Err(Error::no_cluster(cluster))
            }
            _ => Ok(()),
        }
    }

    fn check_no_backups(&self, parent: &str) -> Result<(), Error> {
        let prefix = format!("{parent}/");
        let Some(backup) = self.catalog.backups_in(&prefix).next() else { return Ok(()) };
        let text = format!("{parent} has backups, such as {}. Delete them first.", backup.name);
        Err(Error::new(Code::FailedPrecondition, text))
    }

    fn instances_in(&self, state: InstanceState) -> impl Iterator<Item = &Instance> {
        self.catalog.instances.values().filter(move |it| it.state == state)
    }

    /// Returns the rows that store an instance, with a version that no instance has had.
    fn instance_rows(&self, name: &Name, mut instance: Instance) -> Vec<Row> {
        instance.name = name.clone();
        instance.version =
            1 + self.catalog.instances.values().map(|it| it.version).max().unwrap_or(0);
        vec![Row::Extended, Row::Instance(name.clone(), Some(instance))]
    }
}
