//! The responses of all methods but `ReadRows`.

use bigtable_rows::{Code, Error, Instance, Name, Request, Response, Sample, Schema};
use bytes::Bytes;

use super::backup_query::BackupQuery;
use super::backups::{Restoration, write_backup, write_backups, write_creation, write_restoration};
use super::chunks::{bytes_at, read_row, write_row};
use super::instances::{
    Edit, check_exists, cluster_ids, find_cluster, write_change, write_cluster, write_instance,
};
use super::operations::write_operation;
use super::schemas::{View, read_table, write_table};
use crate::wire::{Field, Reader, Writer, encode, malformed};

/// The results in one `MutateRowsResponse`. With errors of 200 bytes they take less than 1 MiB.
const RESULTS_IN_MESSAGE: usize = 4_096;

/// Says how the response of the store becomes the response of a method.
pub enum Shape {
    /// Pages of rows, and at the end statistics if the client wants them.
    Rows {
        has_stats: bool,
    },
    /// The message that has the same content.
    Plain,
    /// A message without fields. The failure of an entry is that of the call.
    Empty,
    /// The samples between two keys, and then `end`.
    Samples {
        start: Bytes,
        end: Bytes,
    },
    Table(View),
    /// At most `size` tables whose names follow `after`.
    Tables {
        view: View,
        after: Name,
        size: usize,
    },
    /// A long-running operation that has finished.
    Operation,
    Token,
    Consistent {
        is_valid: bool,
    },
    Instance,
    Instances,
    /// The cluster with this ID.
    Cluster(Name),
    Clusters,
    /// The instance is changed and stored first.
    Edit(Edit),
    /// The operation that has changed the instance, or the cluster with this ID.
    Change {
        cluster: Option<Name>,
        verb: Name,
    },
    Backup,
    Backups(BackupQuery),
    /// The operation that creates the backup.
    BackupOperation,
    /// The backup is restored first.
    Restoration(Restoration),
    /// The operation that has restored the table.
    Restored,
}

impl Shape {
    /// Returns the messages for the response to a request for `table`, which `clusters` have.
    pub fn encode(
        &self,
        table: &str,
        response: Response,
        clusters: &[Name],
    ) -> Result<Vec<Vec<u8>>, Error> {
        let message = match (self, response) {
            (Shape::Empty, Response::Mutated(results)) => {
                results.into_iter().collect::<Result<(), Error>>().map(|()| encode(|_| {}))?
            }
            (Shape::Empty, _) => encode(|_| {}),
            (_, Response::Mutated(results)) => return Ok(write_results(&results)),
            (_, Response::Matched(is_matched)) => encode(|out| out.int(1, is_matched.into())),
            (_, Response::Row(row)) => encode(|out| out.message(1, |out| write_row(out, &row))),
            (Shape::Samples { start, end }, Response::Samples(samples)) => {
                return Ok(write_samples(&samples, start, end));
            }
            (Shape::Table(view), Response::Table(schema)) => {
                encode(|out| write_named(out, table, &schema, *view, clusters))
            }
            (Shape::Tables { view, after, size }, Response::Tables(names)) => encode(|out| {
                let rest = &names[names.partition_point(|name| name <= after)..];
                for name in rest.iter().take(*size) {
                    out.message(1, |out| {
                        write_named(out, name, &Schema::default(), *view, clusters)
                    });
                }
                if rest.len() > *size {
                    out.text(2, &rest[size - 1]);
                }
            }),
            (Shape::Operation, Response::Table(schema)) => write_update(table, &schema),
            (Shape::Restored, Response::Table(schema)) => write_restoration(table, &schema, None),
            (_, Response::Instances(instances)) => self.encode_instances(instances)?,
            (Shape::Backup, Response::Backups(found)) => {
                let backup = only(found)?;
                encode(|out| write_backup(out, &backup))
            }
            (Shape::Backups(query), Response::Backups(mut backups)) => {
                let next_page = query.select(&mut backups);
                write_backups(&backups, &next_page)
            }
            (Shape::BackupOperation, Response::Backups(found)) => write_creation(&only(found)?),
            (Shape::Token, _) => encode(|out| out.text(1, &consistency_token(table))),
            (Shape::Consistent { is_valid: true }, _) => encode(|out| out.int(1, 1)),
            (Shape::Consistent { .. }, _) => {
                return Err(Error::invalid("The consistency token is not one of this table."));
            }
            _ => return Err(mismatch()),
        };
        Ok(vec![message])
    }

    fn encode_instances(&self, instances: Vec<Instance>) -> Result<Vec<u8>, Error> {
        instances.iter().try_for_each(check_exists)?;
        Ok(match (self, &instances[..]) {
            (Shape::Instance, [instance]) => encode(|out| write_instance(out, instance)),
            (Shape::Instances, all) => encode(|out| {
                all.iter().for_each(|it| out.message(1, |out| write_instance(out, it)));
            }),
            (Shape::Cluster(id), [instance]) => {
                find_cluster(instance, id)?;
                encode(|out| write_cluster(out, instance, id))
            }
            (Shape::Change { cluster, verb }, [instance]) => {
                if let Some(id) = cluster {
                    find_cluster(instance, id)?;
                }
                write_change(instance, cluster.as_deref(), verb)
            }
            (Shape::Clusters, all) => encode(|out| {
                for instance in all {
                    for id in cluster_ids(instance) {
                        out.message(1, |out| write_cluster(out, instance, &id));
                    }
                }
            }),
            _ => return Err(mismatch()),
        })
    }
}

/// Returns the error for a response of another kind than its request.
pub fn mismatch() -> Error {
    Error::new(Code::Internal, "The response does not fit the request.")
}

pub fn consistency_token(table: &str) -> String {
    format!("consistent:{table}")
}

/// Returns the one instance or backup of a response.
pub fn only<T>(mut found: Vec<T>) -> Result<T, Error> {
    found.pop().ok_or_else(mismatch)
}

pub fn write_named(out: &mut Writer, name: &str, schema: &Schema, view: View, clusters: &[Name]) {
    out.text(1, name);
    write_table(out, schema, view, clusters);
}

fn write_update(table: &str, schema: &Schema) -> Vec<u8> {
    let metadata = |out: &mut Writer| out.text(1, table);
    let response = |out: &mut Writer| write_named(out, table, schema, View::SCHEMA, &[]);
    write_operation(table, "update", ("UpdateTableMetadata", &metadata), Some(("Table", &response)))
}

fn write_results(results: &[Result<(), Error>]) -> Vec<Vec<u8>> {
    let write = |out: &mut Writer, index: usize, result: &Result<(), Error>| {
        out.int(1, index as i64);
        out.message(2, |out| {
            if let Err(error) = result {
                out.int(1, error.code as i64);
                out.text(2, &error.message);
            }
        });
    };
    let parts = results.chunks(RESULTS_IN_MESSAGE).zip((0..).step_by(RESULTS_IN_MESSAGE));
    Vec::from_iter(parts.map(|(part, first)| {
        encode(|out| {
            for (index, result) in (first..).zip(part) {
                out.message(1, |out| write(out, index, result));
            }
        })
    }))
}

/// Offsets count from the last sample before the range. `end` is empty for the end of the table.
fn write_samples(samples: &[Sample], start: &Bytes, end: &Bytes) -> Vec<Vec<u8>> {
    let first = samples.partition_point(|it| !it.key.is_empty() && it.key <= *start);
    let base = samples[..first].last().map_or(0, |sample| sample.offset_bytes);
    let mut messages = Vec::new();
    for Sample { key, offset_bytes } in &samples[first..] {
        let is_last = key.is_empty() || (!end.is_empty() && key >= end);
        messages.push(encode(|out| {
            out.bytes(1, if is_last { end } else { key });
            out.int(2, offset_bytes.saturating_sub(base) as i64);
        }));
        if is_last {
            break;
        }
    }
    messages
}

/// Reads the messages that answer a request other than `ReadRows`.
pub fn decode(request: &Request, messages: &[Bytes]) -> Result<Response, Error> {
    let only = || messages.first().map(Reader::new).ok_or_else(mismatch);
    Ok(match request {
        Request::ReadRows(_) => return Err(mismatch()),
        Request::MutateRows { entries, .. } => read_results(messages, entries.len())?,
        Request::CheckAndMutateRow { .. } => Response::Matched(int_at(only()?, 1)? != 0),
        Request::ReadModifyWriteRow { .. } => Response::Row(read_row(message_at(only()?, 1)?)?),
        Request::SampleRowKeys { .. } => {
            let samples = messages.iter().map(Reader::new).map(|it| {
                Ok(Sample { key: bytes_at(it, 1)?, offset_bytes: int_at(it, 2)? as u64 })
            });
            let mut samples = samples.collect::<Result<Vec<Sample>, Error>>()?;
            // Google's emulator leaves the end of the table out.
            if samples.last().is_none_or(|last| !last.key.is_empty()) {
                let offset_bytes = samples.last().map_or(0, |last| last.offset_bytes);
                samples.push(Sample { key: Bytes::new(), offset_bytes });
            }
            Response::Samples(samples)
        }
        Request::CreateTable { .. } | Request::GetTable { .. } | Request::ModifyFamilies { .. } => {
            Response::Table(read_table(only()?, false)?)
        }
        Request::ProtectTable { .. } => {
            Response::Table(read_table(message_at(message_at(only()?, 5)?, 2)?, false)?)
        }
        Request::ListTables { .. } => read_names(only()?)?,
        Request::DeleteTable { .. } | Request::DropRowRange { .. } | Request::Administer { .. } => {
            Response::Done
        }
    })
}

fn read_results(messages: &[Bytes], count: usize) -> Result<Response, Error> {
    let mut results = vec![None; count];
    for mut message in messages.iter().map(Reader::new) {
        while let Some(field) = message.next()? {
            if field.number != 1 {
                continue;
            }
            let entry = field.message()?;
            let result = results.get_mut(int_at(entry, 1)? as usize).ok_or_else(mismatch)?;
            *result = Some(entry.find(2)?.map_or(Ok(Ok(())), |it| read_status(it.message()?))?);
        }
    }
    let missing = || Err(Error::unknown_outcome("The server has not answered this entry."));
    Ok(Response::Mutated(results.into_iter().map(|it| it.unwrap_or_else(missing)).collect()))
}

/// Reads a `google.rpc.Status`.
fn read_status(status: Reader) -> Result<Result<(), Error>, Error> {
    let text = status.find(2)?.map_or(Ok(""), Field::text)?;
    Ok(match int_at(status, 1)? {
        0 => Ok(()),
        number => Err(Error::new(Code::from_number(number as u64), text)),
    })
}

fn read_names(mut message: Reader) -> Result<Response, Error> {
    let mut names = Vec::new();
    while let Some(field) = message.next()? {
        match field.number {
            1 => names.push(field.message()?.find(1)?.ok_or_else(malformed)?.text()?.into()),
            2 if !field.slice()?.is_empty() => {
                return Err(Error::unimplemented("The server lists its tables in several pages."));
            }
            _ => {}
        }
    }
    names.sort();
    Ok(Response::Tables(names))
}

fn int_at(message: Reader, number: u32) -> Result<i64, Error> {
    message.find(number)?.map_or(Ok(0), Field::int)
}

fn message_at(message: Reader, number: u32) -> Result<Reader, Error> {
    message.find(number)?.ok_or_else(mismatch)?.message()
}
