//! The flags for tokens and passwords.

use std::ops::RangeInclusive;

use clap::Args;
use server::{Config, DEFAULT_BCRYPT_COST, JwtKeys};

/// The costs that bcrypt has. As in etcd, another number means the default.
const BCRYPT_COSTS: RangeInclusive<u32> = 4..=31;

/// How users log in.
#[derive(Args)]
pub struct AuthFlags {
    /// How tokens are made: simple, or jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=10m so
    /// that other programs can make and check them. If it is empty, only certificates name users
    #[arg(long, default_value = "simple", value_parser = auth_token)]
    auth_token: AuthToken,
    /// The cost of the hashes of new passwords, from 4 to 31. Each step doubles the time of a login
    #[arg(long, default_value_t = DEFAULT_BCRYPT_COST.into())]
    bcrypt_cost: u64,
}

/// How tokens are made.
#[derive(Clone)]
enum AuthToken {
    /// There are none.
    None,
    /// With a secret of the cluster. etcd accepts options here, which mean nothing.
    Simple {
        ignored: Vec<String>,
    },
    Jwt(JwtKeys),
}

impl AuthFlags {
    /// Writes these settings into a configuration.
    pub fn apply(&self, config: &mut Config) {
        if let AuthToken::Jwt(keys) = &self.auth_token {
            config.jwt = Some(keys.clone());
        }
        config.has_tokens = !matches!(self.auth_token, AuthToken::None);
        config.bcrypt_cost = self.valid_cost().unwrap_or(DEFAULT_BCRYPT_COST);
    }

    /// Returns a line for each setting that is accepted, as in etcd, but has no effect.
    pub fn warnings(&self) -> Vec<String> {
        let ignored = match &self.auth_token {
            AuthToken::None => &[],
            AuthToken::Simple { ignored } => &ignored[..],
            AuthToken::Jwt(keys) => keys.ignored_options(),
        };
        let token = ignored.iter().map(|name| match name.as_str() {
            "ttl" => "simple tokens ignore the option ttl: use --auth-token-ttl".into(),
            _ => format!("--auth-token ignores the unknown option {name:?}"),
        });
        let cost = self.valid_cost().is_none().then(|| {
            let (cost, usual) = (self.bcrypt_cost, DEFAULT_BCRYPT_COST);
            format!("--bcrypt-cost {cost} is not from 4 to 31: the cost is {usual}")
        });
        token.chain(cost).collect()
    }

    fn valid_cost(&self) -> Option<u32> {
        u32::try_from(self.bcrypt_cost).ok().filter(|cost| BCRYPT_COSTS.contains(cost))
    }
}

fn auth_token(text: &str) -> Result<AuthToken, String> {
    match text.split_once(',').unwrap_or((text, "")) {
        ("", "") => Ok(AuthToken::None),
        ("simple", options) => {
            let name = |option: &str| match option.split_once('=') {
                Some((name, _)) => Ok(name.to_string()),
                None => Err(format!("{option} has no value")),
            };
            let ignored = options.split_terminator(',').map(name).collect::<Result<_, _>>()?;
            Ok(AuthToken::Simple { ignored })
        }
        ("jwt", options) => options.parse().map(AuthToken::Jwt),
        _ => Err("it must be simple, or jwt with its options".into()),
    }
}

#[cfg(test)]
mod tests {
    use clap::{Command, FromArgMatches};

    use super::*;

    /// Returns whether there are tokens, the cost, and the number of warnings.
    fn read(flag: &str) -> Option<(bool, u32, usize)> {
        let matches = AuthFlags::augment_args(Command::new("serve"));
        let matches = matches.try_get_matches_from(["serve", flag]).ok()?;
        let flags = AuthFlags::from_arg_matches(&matches).ok()?;
        let mut config = Config::new(std::path::PathBuf::new());
        flags.apply(&mut config);
        Some((config.has_tokens, config.bcrypt_cost, flags.warnings().len()))
    }

    #[test]
    fn a_value_is_obeyed_or_has_a_warning_or_is_refused() {
        assert_eq!(read("--auth-token="), Some((false, 10, 0)));
        assert_eq!(read("--auth-token=simple,ttl=1m"), Some((true, 10, 1)));
        assert_eq!(read("--auth-token=jwt"), None);
        assert_eq!(read("--auth-token=other"), None);
        assert_eq!(read("--bcrypt-cost=4"), Some((true, 4, 0)));
        assert_eq!(read("--bcrypt-cost=3"), Some((true, 10, 1)));
        assert_eq!(read("--bcrypt-cost=32"), Some((true, 10, 1)));
    }
}
