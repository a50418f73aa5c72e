//! The functions of `pgcrypto` that need a session: they are random, or take long.

use spanner_values::{Error, Result, Value, passwords};

use super::SessionState;

/// PostgreSQL's limit for `gen_random_bytes`.
const MAX_RANDOM_BYTES: i64 = 1024;

const EXTERNAL_ROUTINE: &str = "39000";

impl SessionState {
    /// Runs `crypt`, `gen_salt` or `gen_random_bytes`.
    pub(super) async fn password_call(&mut self, name: &str, arguments: &[Value]) -> Result<Value> {
        let map = &self.transaction.database.map;
        let mut random = std::iter::repeat_with(|| map.random().to_be_bytes()).flatten();
        match (name, arguments) {
            ("crypt", [password, salt]) => {
                // A hash takes as long as many rows, so a cancellation is noticed before each.
                self.tick(2 * self.transaction.page_rows()).await?;
                passwords::hash(password.text(), salt.text()).map(Value::from)
            }
            ("gen_salt", [method, cost @ ..]) => {
                let bytes = std::array::from_fn(|_| random.next().unwrap_or_default());
                passwords::salt(method.text(), cost.first().map(Value::int), bytes).map(Value::from)
            }
            (_, [Value::Int(count @ 1..=MAX_RANDOM_BYTES)]) => {
                Ok(Vec::from_iter(random.take(*count as usize)).into())
            }
            _ => {
                let message = format!("gen_random_bytes returns 1 to {MAX_RANDOM_BYTES} bytes");
                Err(Error::new(EXTERNAL_ROUTINE, message))
            }
        }
    }
}
