//! The parameters of a URL. One that nothing takes is refused.

use percent_encoding::percent_decode_str;

/// The parameters that nothing has taken yet.
pub struct Parameters(Vec<(String, String)>);

impl Parameters {
    pub fn parse(query: &str) -> Parameters {
        let decode =
            |it: &str| percent_decode_str(&it.replace('+', " ")).decode_utf8_lossy().into();
        let pairs = query.split('&').filter(|pair| !pair.is_empty());
        let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        Parameters(pairs.map(|(name, value)| (decode(name), decode(value))).collect())
    }

    pub fn take_all(&mut self, name: &str) -> Vec<String> {
        self.0.extract_if(.., |(own, _)| own == name).map(|(_, value)| value).collect()
    }

    pub fn take(&mut self, name: &str) -> Result<Option<String>, String> {
        let mut values = self.take_all(name);
        values.dedup();
        match values.len() {
            0 | 1 => Ok(values.pop()),
            _ => Err(format!("the parameter {name} has several values")),
        }
    }

    /// Takes a parameter that is true without a value.
    pub fn switch(&mut self, name: &str) -> Result<Option<bool>, String> {
        let parse = |value: String| match &*value.to_ascii_lowercase() {
            "" | "1" | "t" | "true" => Ok(true),
            "0" | "f" | "false" => Ok(false),
            _ => Err(format!("the parameter {name} is true or false, not {value:?}")),
        };
        self.take(name)?.map(parse).transpose()
    }

    /// Takes the parameters that name a datacenter, a namespace or a partition.
    pub fn check_scope(&mut self, datacenter: &str) -> Result<(), String> {
        for (name, only) in [("dc", datacenter), ("ns", "default"), ("partition", "default")] {
            if self.take(name)?.is_some_and(|it| !it.is_empty() && !it.eq_ignore_ascii_case(only)) {
                return Err(format!("the parameter {name} can only be {only}"));
            }
        }
        Ok(())
    }

    /// Refuses any parameter that is left.
    pub fn finish(mut self) -> Result<(), String> {
        self.0.retain(|(name, value)| !(value.is_empty() && ["filter", "near"].contains(&&**name)));
        match self.0.first().map(|(name, _)| name.as_str()) {
            None => Ok(()),
            Some("consistent") => {
                Err("an agent answers from its copy: leave out consistent".into())
            }
            Some("filter") => Err("filter is not supported: select with tag and passing".into()),
            Some(name) => Err(format!("the parameter {name:?} is not supported at this path")),
        }
    }
}
