//! The meaning of paths without a scheme, and of those that name a NameNode.

use std::io;

/// Hadoop's `fs.defaultFS`. The default is the local file system.
#[derive(Clone, Default)]
pub struct DefaultFs {
    pub is_gfs: bool,
    /// The `HOST:PORT` or the name service for which GFS stands, or nothing.
    authority: String,
}

/// What a path needs to know about GFS.
pub trait Home {
    /// Returns the directory in which a relative path starts.
    fn home(&self) -> io::Result<String>;
    /// Returns whether a `HOST:PORT` is that of a node.
    fn has_node(&self, address: &str) -> bool;
}

impl DefaultFs {
    pub fn gfs() -> DefaultFs {
        DefaultFs { is_gfs: true, authority: String::new() }
    }

    pub fn parse(uri: &str) -> Result<DefaultFs, String> {
        match uri.trim().trim_end_matches('/') {
            "local" | "file:" => Ok(DefaultFs::default()),
            "hdfs:" | "gfs:" => Ok(DefaultFs::gfs()),
            other => match split_authority(other) {
                Some((authority, "")) => {
                    Ok(DefaultFs { is_gfs: true, authority: authority.into() })
                }
                _ => Err(format!("the file system {uri} is neither file:/// nor hdfs://NAME")),
            },
        }
    }

    /// Returns whether a path is in GFS.
    pub fn is_in_gfs(&self, path: &str) -> bool {
        split_scheme(path).map_or(self.is_gfs, |(scheme, _)| ["gfs", "hdfs"].contains(&scheme))
    }

    /// Returns a path or a pattern in a form that means the same without a default.
    pub fn qualify(&self, path: &str, gfs: &impl Home) -> io::Result<String> {
        if path.is_empty() {
            return Err(io::Error::other("a path cannot be empty"));
        }
        let absolute = match (split_authority(path), split_scheme(path)) {
            _ if !self.is_in_gfs(path) => return Ok(path.into()),
            (Some(("", _)), _) | (None, Some(_)) if !path.contains("..") => return Ok(path.into()),
            (Some((name, rest)), _) if ["", &self.authority].contains(&name) => rest.into(),
            (Some((name, rest)), _) if gfs.has_node(name) => rest.into(),
            (Some((name, _)), _) => {
                return Err(io::Error::other(format!(
                    "{path} is not in the default file system. If GFS stands for it, add \
                     -fs hdfs://{name}"
                )));
            }
            (None, Some((_, rest))) => rest.into(),
            (None, None) if path.starts_with('/') => path.into(),
            (None, None) => format!("{}/{path}", gfs.home()?),
        };
        let mut names = Vec::new();
        for name in absolute.split('/').filter(|name| !["", "."].contains(name)) {
            if name == ".." {
                names.pop();
            } else {
                names.push(name);
            }
        }
        Ok(format!("gfs:///{}", names.join("/")))
    }
}

/// Returns the scheme of a path, and what follows its `:/`.
pub fn split_scheme(path: &str) -> Option<(&str, &str)> {
    let (scheme, rest) = path.split_once(":/")?;
    scheme.chars().all(|letter| letter.is_ascii_alphanumeric()).then_some((scheme, rest))
}

/// Divides `hdfs://AUTHORITY/PATH`.
fn split_authority(uri: &str) -> Option<(&str, &str)> {
    let rest = uri.strip_prefix("hdfs://").or(uri.strip_prefix("gfs://"))?;
    Some(rest.split_at(rest.find('/').unwrap_or(rest.len())))
}
