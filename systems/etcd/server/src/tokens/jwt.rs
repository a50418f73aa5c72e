//! Tokens in the format JWT (RFC 7519), with etcd's claims. Other programs can make and check them
//! with the same keys.

use std::collections::BTreeMap;
use std::fs;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use store::etcd::{Auth, AuthError};

use super::keys::Keys;
use super::{AUTH_TOKEN_TTL, Identity};
use crate::duration::parse_duration;

/// How the nodes of a cluster sign tokens.
#[derive(Clone, Debug)]
pub struct JwtKeys {
    /// The name of the method. A token that names another one is invalid.
    method: String,
    lifetime: Duration,
    keys: Arc<Keys>,
    ignored: Vec<String>,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
}

/// What a token says. Other programs may write any number as a fraction.
#[derive(Deserialize)]
struct Claims {
    username: String,
    /// The revision of the users and roles at which the token was made.
    revision: f64,
    /// The start and the end of its validity, in seconds since 1970.
    nbf: Option<f64>,
    exp: Option<f64>,
}

impl FromStr for JwtKeys {
    type Err = String;

    /// Reads the setting in etcd's notation, and the files that it names:
    /// `pub-key=FILE,priv-key=FILE,sign-method=RS256,ttl=10m`.
    fn from_str(text: &str) -> Result<JwtKeys, String> {
        let mut options = BTreeMap::new();
        for option in text.split(',').filter(|option| !option.is_empty()) {
            let (name, value) =
                option.split_once('=').ok_or_else(|| format!("{option} has no value"))?;
            if options.insert(name, value).is_some() {
                return Err(format!("{name} is given twice"));
            }
        }
        // As in etcd, an empty value or file counts as none.
        let mut take = |name| options.remove(name).filter(|value| !value.is_empty());
        let read = |path: Option<&str>| match path.map(|path| (path, fs::read(path))) {
            Some((path, Err(error))) => Err(format!("cannot read {path}: {error}")),
            Some((_, Ok(file))) if !file.is_empty() => Ok(Some(file)),
            _ => Ok(None),
        };
        let (public, private) = (read(take("pub-key"))?, read(take("priv-key"))?);
        let lifetime = take("ttl").map_or(Ok(AUTH_TOKEN_TTL), parse_duration);
        let lifetime = lifetime.map_err(|error| format!("ttl: {error}"))?;
        let method = take("sign-method").ok_or("sign-method is missing, for example RS256")?;
        let keys = Keys::new(method, public.as_deref(), private.as_deref())?.into();
        let ignored = options.into_keys().map(String::from).collect();
        Ok(JwtKeys { method: method.into(), lifetime, keys, ignored })
    }
}

impl JwtKeys {
    /// Returns a token for a user.
    ///
    /// # Errors
    /// Returns `VerifyOnly` without a private key.
    pub fn create(&self, auth: &Auth, user: &str, now: u64) -> Result<String, AuthError> {
        let header = json!({ "alg": self.method, "typ": "JWT" });
        let exp = now.saturating_add(self.lifetime.as_secs().max(1));
        let claims = json!({ "exp": exp, "revision": auth.revision, "username": user });
        let signed = [header, claims].map(|part| BASE64.encode(part.to_string())).join(".");
        let signature = self.keys.sign(signed.as_bytes()).ok_or(AuthError::VerifyOnly)?;
        Ok(format!("{signed}.{}", BASE64.encode(signature)))
    }

    /// Returns the user of a valid token.
    ///
    /// # Errors
    /// Returns `InvalidToken`, or `OldRevision` if the users and roles have changed since the token
    /// was made. Client libraries then ask for a new one.
    pub fn user(&self, auth: &Auth, token: &str) -> Result<String, AuthError> {
        let user = self.identity(token, super::now()).ok_or(AuthError::InvalidToken)?;
        user.check_revision(auth)?;
        auth.users.contains_key(&user.name).then_some(user.name).ok_or(AuthError::InvalidToken)
    }

    /// Returns the names of the options that mean nothing. etcd accepts these with a warning.
    pub fn ignored_options(&self) -> &[String] {
        &self.ignored
    }

    /// Returns the user whom a token names, if these keys have signed it and it is valid now.
    pub(super) fn identity(&self, token: &str, now: u64) -> Option<Identity> {
        let (signed, signature) = token.rsplit_once('.')?;
        // The keys decide the method, and nothing else is read before the signature is checked.
        if !self.keys.verify(signed.as_bytes(), &BASE64.decode(signature).ok()?) {
            return None;
        }
        let (header, claims) = signed.split_once('.')?;
        let (Header { alg }, claims) = (decode(header)?, decode::<Claims>(claims)?);
        // A token may have been made at the end of a second, so it lasts through its last one.
        let is_valid = alg == self.method
            && claims.nbf.is_none_or(|start| start as u64 <= now)
            && claims.exp.is_none_or(|end| now <= end as u64);
        is_valid
            .then_some(Identity { name: claims.username, revision: Some(claims.revision as u64) })
    }
}

fn decode<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&BASE64.decode(part).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair};
    use store::etcd::User;

    use super::*;

    /// Reads a setting in which `priv-key` and `pub-key` are files with these contents.
    fn keys(setting: &str, private: &str, public: &str) -> Result<JwtKeys, String> {
        let folder = tempfile::tempdir().expect("There is a folder for temporary files.");
        let mut setting = setting.to_string();
        for (name, content) in [("priv-key", private), ("pub-key", public)] {
            if !content.is_empty() {
                let path = folder.path().join(name);
                fs::write(&path, content).expect("The file can be written.");
                setting += &format!(",{name}={}", path.display());
            }
        }
        setting.parse()
    }

    fn auth() -> Auth {
        Auth { revision: 3, users: [("alice".into(), User::default())].into(), ..Auth::default() }
    }

    #[test]
    fn a_token_is_valid_until_the_users_change() {
        let keys = keys("sign-method=HS256,ttl=1m", "a secret", "").expect("The setting is valid.");
        let (mut auth, now) = (auth(), super::super::now());
        let token = keys.create(&auth, "alice", now).expect("There is a private key.");
        assert_eq!(keys.user(&auth, &token), Ok("alice".into()));
        let old = keys.create(&auth, "alice", now - 61).expect("There is a private key.");
        assert_eq!(keys.user(&auth, &old), Err(AuthError::InvalidToken));
        assert_eq!(keys.user(&auth, &format!("{token}x")), Err(AuthError::InvalidToken));
        auth.revision += 1;
        assert_eq!(keys.user(&auth, &token), Err(AuthError::OldRevision));
    }

    #[test]
    fn either_key_of_a_pair_is_enough() {
        let rsa = KeyPair::generate_for(&rcgen::PKCS_RSA_SHA256).unwrap();
        let others = [
            ("ES256", &rcgen::PKCS_ECDSA_P256_SHA256),
            ("ES384", &rcgen::PKCS_ECDSA_P384_SHA384),
            ("ES512", &rcgen::PKCS_ECDSA_P521_SHA512),
            ("EdDSA", &rcgen::PKCS_ED25519),
        ];
        let others = others.map(|(method, kind)| (method, KeyPair::generate_for(kind).unwrap()));
        let with_rsa = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"].map(|m| (m, &rsa));
        for (method, pair) in with_rsa.into_iter().chain(others.iter().map(|(m, pair)| (*m, pair)))
        {
            let (setting, private) = (format!("sign-method={method}"), pair.serialize_pem());
            let token = keys(&setting, &private, "").unwrap().create(&auth(), "alice", 7).unwrap();
            let certificate = CertificateParams::default().self_signed(pair).unwrap().pem();
            for public in [pair.public_key_pem(), certificate] {
                let checker = keys(&setting, "", &public).unwrap();
                assert_eq!(checker.identity(&token, 7).map(|user| user.name), Some("alice".into()));
                assert_eq!(checker.create(&auth(), "alice", 7), Err(AuthError::VerifyOnly));
                assert!(keys(&setting, &private, &public).is_ok(), "{method}");
                // The public key is no secret that signs.
                let forger = keys("sign-method=HS256", &public, "").unwrap();
                assert_eq!(checker.identity(&forger.create(&auth(), "alice", 7).unwrap(), 7), None);
            }
        }
    }

    #[test]
    fn claims_of_other_programs_are_read_as_etcd_reads_them() {
        let keys = keys("sign-method=HS256", "a secret", "").unwrap();
        let is_valid = |alg: &str, claims: &str| {
            let parts =
                [format!(r#"{{"alg":"{alg}"}}"#), format!(r#"{{"username":"a",{claims}}}"#)];
            let signed = parts.map(|part| BASE64.encode(part)).join(".");
            let signature = BASE64.encode(keys.keys.sign(signed.as_bytes()).unwrap());
            keys.identity(&format!("{signed}.{signature}"), 100).is_some()
        };
        assert!(is_valid("HS256", r#""revision":3"#));
        assert!(is_valid("HS256", r#""revision":3.0,"exp":100.5,"nbf":100,"aud":"other""#));
        assert!(!is_valid("none", r#""revision":3"#));
        assert!(!is_valid("HS256", r#""revision":3,"nbf":101"#));
        assert!(!is_valid("HS256", r#""revision":3,"exp":-1"#));
        assert!(!is_valid("HS256", r#""exp":200"#));
    }

    #[test]
    fn a_setting_that_cannot_work_is_refused_with_the_reason() {
        let [one, other] =
            [&rcgen::PKCS_ECDSA_P256_SHA256; 2].map(|kind| KeyPair::generate_for(kind).unwrap());
        let (private, public) = (one.serialize_pem(), other.public_key_pem());
        for (setting, private, public, reason) in [
            ("ttl=1m", "", "", "sign-method is missing"),
            ("sign-method=none", "", "", "use EdDSA"),
            ("sign-method=ES256", "", "", "needs priv-key"),
            ("sign-method=HS256", "", &public[..], "needs priv-key"),
            ("sign-method=ES256", &private[..], &public, "does not belong"),
            ("sign-method=ES384", &private, "", "no private key for ES384"),
            ("sign-method=RS256", "", &public, "no public key for RS256"),
            ("sign-method=ES256,ttl=1m,ttl=2m", &private, "", "twice"),
            ("sign-method=ES256,ttl=soon", &private, "", "ttl: "),
        ] {
            let error = keys(setting, private, public).expect_err(setting);
            assert!(error.contains(reason), "{setting}: {error}");
        }
        let keys = keys("sign-method=ES256,ttl=,pub-key=,colour=red", &private, "").unwrap();
        assert_eq!(keys.ignored_options(), ["colour"]);
    }
}
