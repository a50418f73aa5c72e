//! Reads certificates, keys and lists of revoked certificates.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{env, fmt, fs};

use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use super::certificate::Certificate;
use super::chain::Authorities;
use super::verifier::Revoked;

/// The files in which Debian, Red Hat, SUSE and Alpine keep the certificates of public CAs.
const SYSTEM_FILES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The files that identify a node, in PEM.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// The node's certificate, followed by those that signed it.
    pub certificate: PathBuf,
    /// The key of the certificate.
    pub key: PathBuf,
    /// The certificates that sign those of others. Without them, this node trusts the one that
    /// signed its own. The nodes that it calls may then also have a certificate of a public CA.
    pub trusted: Option<PathBuf>,
    /// Whether others need a certificate to connect to this node.
    pub requires_certificates: bool,
    /// Whether all nodes have made their own certificates. Then no node can check those of others.
    pub is_self_signed: bool,
}

/// A value that changes when a file does, even if its replacement keeps the time of modification.
pub type Stamp = Option<(u64, u64, i64, i64)>;

pub fn stamp(file: &Path) -> Stamp {
    let metadata = fs::metadata(file).ok()?;
    Some((metadata.ino(), metadata.len(), metadata.ctime(), metadata.ctime_nsec()))
}

/// Reads a certificate with its key, and checks that they belong together.
pub fn read_identity(certificate: &Path, key: &Path) -> Result<Arc<CertifiedKey>, String> {
    let chain = read_certificates(certificate)?;
    let text = read(key)?;
    if String::from_utf8_lossy(&text).contains("ENCRYPTED") {
        return Err(unusable(key, "the key has a password. Remove it with openssl pkey"));
    }
    let secret = PrivateKeyDer::from_pem_slice(&text);
    let secret = secret.map_err(|_| unusable(key, "it contains no private key in PEM"))?;
    let secret = aws_lc_rs::sign::any_supported_type(&secret).map_err(|_| {
        unusable(key, "the key must be RSA with at least 2048 bits, P-256, P-384, P-521 or Ed25519")
    })?;
    let leaf = Certificate::parse(&chain[0]).map_err(|error| unusable(certificate, error))?;
    if secret.public_key().is_some_and(|public| public != leaf.key()) {
        return Err(unusable(certificate, format!("{} is not its key", key.display())));
    }
    Ok(Arc::new(CertifiedKey::new(chain, secret)))
}

/// Adds the certificates in a file to the trusted ones.
pub fn read_authorities(file: &Path, authorities: &mut Authorities) -> Result<(), String> {
    let mut certificates = read_certificates(file)?.into_iter();
    certificates.try_for_each(|der| authorities.add(der)).map_err(|error| unusable(file, error))
}

/// Adds the public CAs that this machine trusts, as far as they can be read.
pub fn read_system_authorities(authorities: &mut Authorities) {
    let files = match env::var_os("SSL_CERT_FILE") {
        Some(file) => vec![PathBuf::from(file)],
        None => SYSTEM_FILES.map(PathBuf::from).to_vec(),
    };
    for der in files.iter().find_map(|file| read_certificates(file).ok()).unwrap_or_default() {
        _ = authorities.add(der);
    }
}

/// Reads a list in DER, or several in PEM. The operator has chosen the file, so its signature and
/// its dates are not checked, as in etcd.
pub fn read_revoked(file: &Path) -> Revoked {
    let bytes = read(file)?;
    let invalid = || unusable(file, "it is not a list of revoked certificates in DER or PEM");
    let lists = CertificateRevocationListDer::pem_slice_iter(&bytes).collect::<Result<Vec<_>, _>>();
    let mut lists = lists.map_err(|_| invalid())?;
    if lists.is_empty() {
        lists.push(bytes.into());
    }
    let mut revoked = BTreeSet::new();
    for list in &lists {
        let Ok(([], list)) = x509_parser::parse_x509_crl(list) else { return Err(invalid()) };
        revoked.extend(list.iter_revoked_certificates().map(|entry| entry.serial().clone()));
    }
    Ok(revoked)
}

/// Returns the certificates in a file. There is at least one.
pub fn read_certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates = CertificateDer::pem_slice_iter(&read(file)?).collect::<Result<Vec<_>, _>>();
    match certificates.map_err(|error| unusable(file, error))? {
        none if none.is_empty() => Err(unusable(file, "it contains no certificate in PEM")),
        certificates => Ok(certificates),
    }
}

/// Reads a file without its byte order marks. Joined files can have one before each block of PEM,
/// and the parser would skip those blocks.
fn read(file: &Path) -> Result<Vec<u8>, String> {
    let bytes = fs::read(file).map_err(|error| unusable(file, error))?;
    let bytes = match String::from_utf8(bytes) {
        Ok(text) => text.replace('\u{feff}', "").into_bytes(),
        Err(other) => {
            let bytes = other.as_bytes();
            bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).to_vec()
        }
    };
    Ok(bytes)
}

fn unusable(file: &Path, reason: impl fmt::Display) -> String {
    format!("cannot use {} for TLS: {reason}", file.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_files_with_byte_order_marks_keep_all_their_certificates() {
        let one = "\u{feff}-----BEGIN CERTIFICATE-----\r\nAAAA\r\n-----END CERTIFICATE-----\r\n";
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, one.repeat(3)).unwrap();
        assert_eq!(read_certificates(file.path()).unwrap().len(), 3);
    }
}
