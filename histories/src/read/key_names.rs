//! Names for keys of any kind. Models and reports know a key only by its name.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::value::{Value, Visible};

/// Gives different keys different names. A key is named as it is spelt, without quotes or colon. If
/// a history has both `:x` and `"x"`, the later one is `x (a string)`.
#[derive(Clone, Debug, Default)]
pub(crate) struct KeyNames {
    /// The names of all keys, except for integers that are named by their digits.
    names: HashMap<Value, Arc<str>>,
    taken: HashSet<Arc<str>>,
    /// Whether an integer was named by its digits. Most histories have only such keys, and many.
    has_integers: bool,
}

impl KeyNames {
    /// Returns the name of a key. It is always the same for equal keys.
    pub(crate) fn name(&mut self, key: &Value) -> Arc<str> {
        if let Value::Int(number) = key {
            let digits: Arc<str> = number.to_string().into();
            if !self.taken.contains(&digits) {
                self.has_integers = true;
                return digits;
            }
        }
        let key = key.sorted();
        if let Some(name) = self.names.get(&key) {
            return name.clone();
        }
        let mut name = key.name().map_or_else(|| key.to_string(), |name| Visible(name).to_string());
        while self.taken.contains(&*name) || self.has_integers && name.parse::<i64>().is_ok() {
            name = format!("{name} ({})", key.kind());
        }
        let name: Arc<str> = name.into();
        self.taken.insert(name.clone());
        self.names.insert(key, name.clone());
        name
    }
}
