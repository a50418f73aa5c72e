//! A simulated service. It records a span for each sampled request, calls the next service, and
//! exports its spans out of band. It also reads traces, as the page of a collector does.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{NodeId, Out};

use super::interface::{Context, Indication, Message, Receipt, Row, Timer};
use super::node::Node;
use crate::Mutant;
use crate::draft::{Draft, export};
use crate::trace::{self, Trace};

const RETRY: Duration = Duration::from_millis(200);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Service {
    me: NodeId,
    next: Option<NodeId>,
    collectors: u16,
    sampling: u64,
    mutant: Option<Mutant>,
    /// The collector that gets the exports. Each retry tries the next one.
    target: u16,
    /// The exports without an acknowledgement, by their traces.
    exports: BTreeMap<u64, Vec<u8>>,
    reads: BTreeMap<u64, Read>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Read {
    trace: u64,
    answers: BTreeMap<NodeId, (Vec<u8>, u64)>,
}

impl Service {
    pub fn new(
        me: NodeId,
        next: Option<NodeId>,
        collectors: u16,
        sampling: u64,
        mutant: Option<Mutant>,
    ) -> Service {
        let (exports, reads, target) = (BTreeMap::new(), BTreeMap::new(), me.0 % collectors);
        Service { me, next, collectors, sampling: sampling.max(1), mutant, target, exports, reads }
    }

    pub fn is_idle(&self) -> bool {
        self.exports.is_empty() && self.reads.is_empty()
    }

    /// Begins a trace. Only the root decides whether it is recorded (Dapper §2.4).
    pub fn serve(&mut self, trace: u64, out: &mut Out<Node>) {
        let is_sampled = trace.is_multiple_of(self.sampling);
        self.handle(None, Context { trace, parent: None, is_sampled }, out);
    }

    pub fn show(&mut self, read: u64, trace: u64, out: &mut Out<Node>) {
        self.reads.insert(read, Read { trace, answers: BTreeMap::new() });
        NodeId::first(self.collectors.into())
            .for_each(|to| out.send(to, Message::Ask(read, trace)));
        out.set(Timer::Retry, RETRY..2 * RETRY);
    }

    pub fn receive(&mut self, from: NodeId, message: Message, out: &mut Out<Node>) {
        match message {
            Message::Call(context) => self.handle(Some(from), context, out),
            Message::Acknowledge(trace, bytes) if self.exports.contains_key(&trace) => {
                self.exports.remove(&trace);
                out.indicate(Indication::Exported(trace, Receipt(from, bytes)));
            }
            Message::Answer(number, export, horizon) => {
                let Some(read) = self.reads.get_mut(&number) else { return };
                read.answers.insert(from, (export, horizon));
                if read.answers.len() == usize::from(self.collectors) {
                    out.indicate(read.finish(number, self.mutant));
                    self.reads.remove(&number);
                }
            }
            _ => {}
        }
        if self.is_idle() {
            out.cancel(Timer::Retry);
        }
    }

    pub fn retry(&mut self, out: &mut Out<Node>) {
        self.target = (self.target + 1) % self.collectors;
        for (trace, export) in &self.exports {
            out.send(NodeId(self.target), Message::Export(*trace, export.clone()));
        }
        for (number, read) in &self.reads {
            let silent = NodeId::first(self.collectors.into());
            let silent = silent.filter(|it| !read.answers.contains_key(it));
            silent.for_each(|to| out.send(to, Message::Ask(*number, read.trace)));
        }
        out.set(Timer::Retry, RETRY..2 * RETRY);
    }

    fn handle(&mut self, caller: Option<NodeId>, context: Context, out: &mut Out<Node>) {
        let Context { trace, mut is_sampled, .. } = context;
        if self.mutant == Some(Mutant::SamplesAtEachHop) && caller.is_some() {
            is_sampled = (trace ^ u64::from(self.me.0 / 2)).is_multiple_of(self.sampling);
        }
        out.indicate(Indication::Handled(trace, caller, is_sampled));
        let parent = Some(self.me).filter(|_| self.mutant != Some(Mutant::DropsParent));
        if let Some(next) = self.next {
            out.send(next, Message::Call(Context { trace, parent, is_sampled }));
        }
        if is_sampled {
            let export = self.record(context);
            out.send(NodeId(self.target), Message::Export(trace, export.clone()));
            self.exports.insert(trace, export);
            out.set(Timer::Retry, RETRY..2 * RETRY);
        }
    }

    /// Returns the export of a span. In truth it lies within its caller's, but the clock of each
    /// service is 100 behind that of the one before it.
    fn record(&self, context: Context) -> Vec<u8> {
        let id = u64::from(self.me.0);
        let zero = 1_000 - 100 * id;
        export(&[Draft {
            service: &self.me.to_string(),
            trace: context.trace.into(),
            id,
            parent: context.parent.map_or(0, |parent| parent.0.into()),
            times: (zero + 5 * id, zero + 100 - 5 * id),
            ..Draft::default()
        }])
    }
}

impl Read {
    fn finish(&self, number: u64, mutant: Option<Mutant>) -> Indication {
        let exports = Vec::from_iter(self.answers.values().map(|(export, _)| &export[..]));
        let Trace { nodes, .. } = Trace::assemble(&exports, true, mutant);
        let service = |node: &trace::Node| NodeId(node.span.id.0 as u16);
        let rows = nodes.iter().map(|node| Row {
            service: service(node),
            parent: node.parent.map(|parent| service(&nodes[parent])),
            times: (node.start(), node.end()),
        });
        let horizons = self.answers.iter().map(|(from, (_, bytes))| Receipt(*from, *bytes));
        Indication::Shown(number, rows.collect(), horizons.collect())
    }
}
