//! The steps that use a temporary table. Only its client changes it, and so knows all its rows.

use super::client::{Client, Outcome};

const TABLE: &str = "create temporary table scratch (k serial primary key, u int unique)";

/// The first reads the rows, and the second their index.
const QUERIES: [&str; 2] =
    ["select u from scratch order by u + 0", "select u from scratch where u >= 0 order by u"];

impl Client {
    pub async fn use_temporary_table(&mut self) -> Outcome {
        let Some(mut rows) = self.open.scratch.clone().or(self.scratch.clone()) else {
            self.open.scratch = Some(Vec::new());
            return self.write(TABLE).await.map(drop);
        };
        let next = rows.last().map_or(0, |last| last + 1);
        let mut change: String = match self.draw(8) {
            0 => {
                rows.clear();
                "truncate scratch".into()
            }
            1 => {
                rows.pop();
                format!("delete from scratch where u = {next} - 1")
            }
            2 => "update scratch set k = -k".into(),
            _ => {
                rows.extend([next, next + 1]);
                // The lock of a permanent row exposes the statement to conflicts.
                let source = self.pick(&["", "from meter where u = 20 for share"]);
                let tables = format!("(values (0), (1)) v (n), (select 1 {source}) s");
                format!("insert into scratch (u) select {next} + n from {tables}")
            }
        };
        let needs_write_access = change.contains("truncate") || change.contains("for share");
        if !needs_write_access && !self.is_in_block() && self.draw(2) == 0 {
            change = format!("begin read only; {change}; commit");
        }
        self.open.scratch = Some(rows.clone());
        self.write(&change).await?;
        let found = self.ask(self.pick(&QUERIES)).await?.concat();
        self.expect(found == rows, "A temporary table has other rows than its client has written");
        Ok(())
    }
}
