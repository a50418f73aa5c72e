//! The text of EXPLAIN.

use spanner_values::{Deparser, Environment, Expr};

use super::{Method, Plan, Scan};
use crate::store::encode_filter;

/// A query of WITH is shown for each reader, which could make the text grow exponentially.
const MAX_LINES: usize = 10_000;

pub struct Explanation<'a> {
    pub environment: &'a Environment,
    pub lines: Vec<String>,
}

impl Explanation<'_> {
    pub fn add(&mut self, plan: &Plan, depth: usize) {
        let title = match plan {
            _ if self.lines.len() > MAX_LINES => return,
            Plan::Widen(input, ..) | Plan::Project(input, _) => return self.add(input, depth),
            Plan::Scan(scan) => return self.scan(scan, depth),
            Plan::Values(_) => "Values".into(),
            Plan::System(table) => format!("Catalog Scan on {}", table.name),
            Plan::Filter(..) => "Filter".into(),
            Plan::Join(join) => match &join.method {
                Method::Hash([keys, _]) if !keys.is_empty() => format!("Hash {:?} Join", join.kind),
                Method::Lookup => format!("Lookup {:?} Join", join.kind),
                _ => format!("Nested Loop {:?} Join", join.kind),
            },
            Plan::Group(..) => "Aggregate".into(),
            Plan::Window(..) => "WindowAgg".into(),
            Plan::Expand { .. } => "Function Scan".into(),
            Plan::Sort(_, _, kept) => if kept.is_empty() { "Sort" } else { "Top-N Sort" }.into(),
            Plan::Distinct(..) => "Unique".into(),
            Plan::Lock(..) => "LockRows".into(),
            Plan::Limit(..) => "Limit".into(),
            Plan::Set(operator, ..) => format!("{operator:?}"),
            Plan::Shared(..) => "CTE Scan".into(),
            Plan::Recursive { .. } => "Recursive Union".into(),
            Plan::Working(_) => "WorkTable Scan".into(),
        };
        self.node(&title, depth);
        plan.inputs().iter().for_each(|input| self.add(input, depth + 1));
    }

    pub fn node(&mut self, title: &str, depth: usize) {
        let arrow = if depth == 0 { "" } else { "->  " };
        self.lines.push(format!("{arrow:>0$}{title}", 6 * depth));
    }

    fn scan(&mut self, scan: &Scan, depth: usize) {
        let (path, table) = (&scan.path, &scan.table.name);
        let kind = if path.is_point() {
            "Lookup"
        } else if path.is_reversed {
            "Scan Backward"
        } else {
            "Scan"
        };
        let title = path
            .index
            .as_ref()
            .map(|index| format!("Index {kind} using {} on {table}", index.name));
        self.node(&title.unwrap_or(format!("Seq Scan on {table}")), depth);
        let columns =
            [vec![String::new(); scan.columns.start], scan.table.quoted_columns()].concat();
        let is_value =
            |it: &Expr| matches!(it, Expr::Constant(..) | Expr::Parameter(_) | Expr::Outer(_));
        for term in &scan.terms {
            let filter = encode_filter(std::slice::from_ref(term), scan.columns.start, &|it| {
                is_value(it).then(Default::default)
            });
            let place = if filter.is_some() && !path.is_point() && !path.is_secondary() {
                "Replica "
            } else {
                ""
            };
            let text = Deparser { environment: self.environment, columns: &columns }.text(term);
            self.lines.push(format!("{}  {place}Filter: {text}", " ".repeat(6 * depth)));
        }
    }
}
