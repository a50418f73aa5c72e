//! Queries that pass the rows of one table through the other operators, and their results.

use std::collections::BTreeSet;

use super::terms::NULL;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Report {
    Groups,
    Maximum,
    Referred,
    Unreferred,
    FullJoin,
    Difference,
    Ranks,
    SharedJoin,
    Descendants,
}

/// The `k` and the `u` of a row.
pub type Pair = (i64, i64);

impl Report {
    pub const ALL: [Report; 9] = {
        use Report::*;
        [
            Groups,
            Maximum,
            Referred,
            Unreferred,
            FullJoin,
            Difference,
            Ranks,
            SharedJoin,
            Descendants,
        ]
    };

    pub fn text(self, table: &str) -> String {
        let text = match self {
            Report::Groups => "select u, count(*), min(k) from # group by u",
            Report::Maximum => "select max(u) from #",
            Report::Referred => {
                "select k from # l where exists (select * from # r where r.u = l.k)"
            }
            Report::Unreferred => "select k from # where k not in (select u from #)",
            Report::FullJoin => "select l.k, r.k from # l full join # r on l.u = r.u",
            Report::Difference => "select u from # except all select k from #",
            Report::Ranks => "select k, rank() over (partition by u order by k) from #",
            Report::SharedJoin => {
                "with s as (select k, u from #) select l.k, r.k from s l join s r on l.u = r.k"
            }
            Report::Descendants => {
                "with recursive r as (select min(k) as k from # \
                 union select t.k from r join # t on t.u = r.k) select k from r"
            }
        };
        text.replace('#', table)
    }

    /// Returns its rows for a table, in any order.
    pub fn run(self, rows: &[Pair]) -> Vec<Vec<i64>> {
        let keys = || rows.iter().map(|it| it.0);
        let values = || rows.iter().map(|it| it.1);
        // These are the keys of the rows with a value, where NULL equals NULL.
        let group = |u: i64| rows.iter().filter(move |it| it.1 == u).map(|it| it.0);
        match self {
            Report::Groups => {
                let row = |u| vec![u, group(u).count() as i64, group(u).min().unwrap_or(NULL)];
                BTreeSet::from_iter(values()).into_iter().map(row).collect()
            }
            Report::Maximum => column(values().max().or(Some(NULL))),
            Report::Referred => column(keys().filter(|k| values().any(|u| u == *k))),
            Report::Unreferred => column(keys().filter(|k| values().all(|u| u != *k && u != NULL))),
            Report::FullJoin => {
                let join = |&(k, u): &Pair| match u {
                    NULL => vec![vec![k, NULL], vec![NULL, k]],
                    _ => group(u).map(|other| vec![k, other]).collect(),
                };
                rows.iter().flat_map(join).collect()
            }
            Report::Difference => {
                let mut left = Vec::from_iter(values());
                for k in keys() {
                    if let Some(place) = left.iter().position(|u| *u == k) {
                        left.remove(place);
                    }
                }
                column(left)
            }
            Report::Ranks => {
                let rank = |k: i64, u: i64| 1 + group(u).filter(|it| *it < k).count() as i64;
                rows.iter().map(|&(k, u)| vec![k, rank(k, u)]).collect()
            }
            Report::SharedJoin => {
                keys().flat_map(|k| group(k).map(move |child| vec![child, k])).collect()
            }
            Report::Descendants => {
                let Some(root) = keys().min() else { return column([NULL]) };
                let mut found = BTreeSet::from([root]);
                for _ in rows {
                    found.extend(Vec::from_iter(found.iter().flat_map(|k| group(*k))));
                }
                column(found)
            }
        }
    }
}

fn column(values: impl IntoIterator<Item = i64>) -> Vec<Vec<i64>> {
    values.into_iter().map(|value| vec![value]).collect()
}
