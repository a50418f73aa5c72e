//! URLs as operators write them: a port or a Unix socket, with or without TLS.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use crate::address::Address;

/// A URL with the scheme `http`, `https`, `unix` or `unixs`, or an address without a scheme.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Url {
    /// Where the URL leads.
    pub location: Location,
    /// Whether the scheme asks for TLS. It is `None` without a scheme.
    pub has_tls: Option<bool>,
}

/// A port or a Unix socket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Location {
    /// A host with a port.
    Port(Address),
    /// The file of a Unix socket.
    Socket(PathBuf),
}

impl Url {
    /// Returns the host and the port, unless this is the URL of a Unix socket.
    pub fn address(&self) -> Option<&Address> {
        match &self.location {
            Location::Port(address) => Some(address),
            Location::Socket(_) => None,
        }
    }

    /// Returns whether the scheme is `https` or `unixs`.
    pub fn is_secure(&self) -> bool {
        self.has_tls == Some(true)
    }

    /// Returns the same location with the scheme for TLS, or with the plain one.
    #[must_use]
    pub fn with_tls(&self, has_tls: bool) -> Url {
        Url { location: self.location.clone(), has_tls: Some(has_tls) }
    }

    /// Returns this URL with a scheme. `has_tls` counts only if it has none yet.
    #[must_use]
    pub fn or_tls(&self, has_tls: bool) -> Url {
        self.with_tls(self.has_tls.unwrap_or(has_tls))
    }

    /// Parses URLs that commas or spaces separate.
    ///
    /// # Errors
    /// Fails if one is invalid, or if there is none.
    pub fn parse_list(text: &str) -> Result<Vec<Url>, String> {
        let parts = text.split(',').flat_map(|part| match part.trim() {
            socket if socket.starts_with("unix") && socket.contains('/') => vec![socket],
            ports => ports.split_whitespace().collect(),
        });
        match parts.map(str::parse).collect::<Result<Vec<Url>, String>>()? {
            none if none.is_empty() => Err("give a URL like http://host:2379".into()),
            urls => Ok(urls),
        }
    }
}

impl From<Address> for Url {
    fn from(address: Address) -> Url {
        Url { location: Location::Port(address), has_tls: None }
    }
}

impl FromStr for Url {
    type Err = String;

    fn from_str(text: &str) -> Result<Url, String> {
        let text = text.trim();
        let invalid = |why: &str| format!("{text} is not a URL like http://host:2379{why}");
        let (scheme, rest) = text.split_once(':').unwrap_or_default();
        let scheme = scheme.to_ascii_lowercase();
        // `unix:2379` is the port of a host with that name.
        if matches!(&*scheme, "unix" | "unixs") && rest.parse::<u16>().is_err() {
            return match rest.strip_prefix("//").unwrap_or(rest) {
                "" => Err(format!("{text} names no file: write {scheme}:///run/synod.sock")),
                file => {
                    let location = Location::Socket(file.into());
                    Ok(Url { location, has_tls: Some(scheme == "unixs") })
                }
            };
        }
        let (has_tls, address) = match (&*scheme, rest.strip_prefix("//")) {
            (_, None) => (None, text),
            ("http", Some(address)) => (Some(false), address),
            ("https", Some(address)) => (Some(true), address),
            _ => return Err(invalid(": the scheme must be http, https, unix or unixs")),
        };
        let address = address.trim_end_matches('/');
        if address.contains('/') {
            return Err(invalid(": it must not have a path"));
        }
        let address = address.parse().map_err(|_| invalid(", with a host and a port"))?;
        Ok(Url { location: Location::Port(address), has_tls })
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let secure = if self.is_secure() { "s" } else { "" };
        match &self.location {
            Location::Port(address) if self.has_tls.is_none() => write!(f, "{address}"),
            Location::Port(address) => write!(f, "http{secure}://{address}"),
            Location::Socket(file) => write!(f, "unix{secure}://{}", file.display()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_printed_form_is_accepted() {
        for (text, expected) in [
            ("127.0.0.1:2379", "127.0.0.1:2379"),
            (" HTTP://host:2379/ ", "http://host:2379"),
            ("https://[::1]:2379/", "https://[::1]:2379"),
            ("[::1]:2379/", "[::1]:2379"),
            ("unix:2379", "unix:2379"),
            ("unix://localhost:2379", "unix://localhost:2379"),
            ("unixs:/run/a b.sock", "unixs:///run/a b.sock"),
            ("a:1, http://b:2 https://c:3,", "a:1 http://b:2 https://c:3"),
        ] {
            let urls = Url::parse_list(text).expect(text);
            assert_eq!(urls.iter().map(Url::to_string).collect::<Vec<_>>().join(" "), expected);
        }
    }

    #[test]
    fn an_invalid_url_is_explained() {
        for (text, reason) in [
            ("grpc://host:2379", "the scheme must be"),
            ("http://host:2379/v3", "must not have a path"),
            ("https://host", "with a host and a port"),
            ("unix://", "names no file"),
            (" , ", "give a URL"),
        ] {
            let error = Url::parse_list(text).expect_err(text);
            assert!(error.contains(reason), "{error}");
        }
    }
}
