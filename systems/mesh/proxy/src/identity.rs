//! The identities of services.
//!
//! The certificate of the service `NAME` is for the host `NAME.mesh.internal`, and is signed by the
//! mesh's authority. A caller checks that name for the service that it wants. The callee checks the
//! caller's name against its list. A service's folder has `cert.pem`, `key.pem` and `ca.pem`, which
//! any other issuer can write as well.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use node::private;
use node::tls::{Certificate, Credentials, TlsFiles, TlsPolicy};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

/// The longest validity of a service's certificate, in days. The authority's is twice that.
pub const MAX_DAYS: u32 = 3650;

const DOMAIN: &str = ".mesh.internal";
const AUTHORITY: &str = "Synod mesh authority";
const DAY: Duration = Duration::from_secs(24 * 3600);

/// Checks that a name of a service is one label of DNS, in small letters.
///
/// # Errors
/// Returns what a name must be.
pub fn check_name(name: &str) -> Result<(), String> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let is_label = (1..=63).contains(&name.len()) && name.trim_matches('-') == name;
    match is_label && name.bytes().all(is_allowed) {
        true => Ok(()),
        false => {
            Err(format!("{name:?} cannot name a service: use 1 to 63 of a-z, 0-9 and inner -"))
        }
    }
}

/// Reads the folder of a service, and returns its name and its credentials. They admit the
/// `allowed` services, or all if the list is empty. New connections use files that have changed.
///
/// # Errors
/// A file cannot be used, or the certificate names no service.
pub fn load(folder: &Path, allowed: &[String]) -> Result<(String, Arc<Credentials>), String> {
    let certificate = folder.join("cert.pem");
    let files = TlsFiles {
        certificate: certificate.clone(),
        key: folder.join("key.pem"),
        trusted: Some(folder.join("ca.pem")),
        requires_certificates: true,
        is_self_signed: false,
    };
    let mut policy = TlsPolicy::default();
    policy.allowed_callers.hosts = allowed.iter().map(|name| host(name)).collect();
    let credentials = Credentials::load_with(files, policy).map_err(|error| error.to_string())?;
    let name = read_certificate(&certificate).and_then(|it| services_of(&it).into_iter().next());
    let unnamed = || format!("{} is for no host NAME{DOMAIN}", certificate.display());
    Ok((name.ok_or_else(unnamed)?, Arc::new(credentials)))
}

/// Issues a certificate for a service, and returns the service's folder inside `authority`. A new
/// authority is created if that folder has none. A service that has a key keeps it, so a renewal
/// replaces one file, and a running proxy never reads a certificate with the wrong key.
///
/// # Errors
/// The name is invalid, a file is another issuer's, or a file cannot be read or written.
pub fn issue(authority: &Path, service: &str, days: u32) -> Result<PathBuf, String> {
    check_name(service)?;
    let folder = authority.join(service);
    let failed = |why: crate::BoxError| format!("cannot issue into {}: {why}", folder.display());
    write_certificate(authority, &folder, service, days.min(MAX_DAYS)).map_err(failed)?;
    Ok(folder)
}

/// Returns the first certificate in a file, unless the file is unreadable or invalid.
pub fn read_certificate(file: &Path) -> Option<CertificateDer<'static>> {
    read_certificates(file)?.into_iter().next()
}

/// Returns the certificates in a file, if it is valid and has any.
pub(crate) fn read_certificates(file: &Path) -> Option<Vec<CertificateDer<'static>>> {
    let text = read_pem(file).ok()?;
    let certificates =
        CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
    certificates.ok().filter(|certificates| !certificates.is_empty())
}

/// Returns the host name in the certificate of a service.
pub(crate) fn host(service: &str) -> String {
    format!("{service}{DOMAIN}")
}

/// Returns the services that a certificate names, in small letters.
pub(crate) fn services_of(certificate: &CertificateDer<'_>) -> Vec<String> {
    let hosts = Certificate::parse(certificate).map(|it| it.hosts()).unwrap_or_default();
    let name = |host: &String| host.to_ascii_lowercase().strip_suffix(DOMAIN).map(String::from);
    hosts.iter().filter_map(name).collect()
}

fn write_certificate(
    authority: &Path,
    folder: &Path,
    service: &str,
    days: u32,
) -> Result<(), crate::BoxError> {
    private::create_dir_all(folder)?;
    let (root_file, key_file) = (authority.join("ca.pem"), authority.join("ca-key.pem"));
    if root_file.exists() && !key_file.exists() {
        return Err(format!("the authority's key {} is missing", key_file.display()).into());
    }
    let (mut root, root_key) = (parameters(AUTHORITY, Vec::new(), 2 * MAX_DAYS)?, key(&key_file)?);
    root.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    root.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    if !root_file.exists() {
        replace(&root_file, &root.self_signed(&root_key)?.pem())?;
    }
    let root_der = CertificateDer::from_pem_slice(read_pem(&root_file)?.as_bytes())?;
    if Certificate::parse(&root_der).is_ok_and(|it| it.common_name() != Some(AUTHORITY)) {
        return Err("its ca.pem is another issuer's: issue with that one's tools".into());
    }
    for name in ["ca.pem", "cert.pem"] {
        let file = folder.join(name);
        if file.exists() && !is_issued_by(read_pem(&file)?.as_bytes(), &root_der) {
            return Err(format!("its {name} is another issuer's: move that file away").into());
        }
    }
    let mut own = parameters(service, vec![host(service)], days)?;
    own.use_authority_key_identifier_extension = true;
    own.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    own.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let own = own.signed_by(&key(&folder.join("key.pem"))?, &Issuer::new(root, root_key))?;
    replace(&folder.join("ca.pem"), &read_pem(&root_file)?)?;
    Ok(replace(&folder.join("cert.pem"), &own.pem())?)
}

/// Returns whether a file has certificates, and all of them name this authority as their issuer.
fn is_issued_by(pem: &[u8], root: &CertificateDer<'_>) -> bool {
    let Ok(root) = Certificate::parse(root) else { return false };
    let is_own = |der| Certificate::parse(&der).is_ok_and(|it| it.names_as_issuer(&root));
    let mut certificates = CertificateDer::pem_slice_iter(pem).peekable();
    certificates.peek().is_some() && certificates.all(|der| der.is_ok_and(is_own))
}

fn parameters(
    name: &str,
    hosts: Vec<String>,
    days: u32,
) -> Result<CertificateParams, crate::BoxError> {
    let now = rcgen::date_time_ymd(1970, 1, 1) + SystemTime::UNIX_EPOCH.elapsed()?;
    let mut parameters = CertificateParams::new(hosts)?;
    parameters.distinguished_name.push(DnType::CommonName, name);
    // The clock of another machine may be behind.
    parameters.not_before = now - DAY / 24;
    parameters.not_after = now + DAY * days;
    Ok(parameters)
}

/// Reads a key, and creates it first if it does not exist.
fn key(file: &Path) -> Result<KeyPair, crate::BoxError> {
    if !file.exists() {
        replace(file, &KeyPair::generate()?.serialize_pem())?;
    }
    Ok(KeyPair::from_pem(&read_pem(file)?)?)
}

/// Reads a file without the byte-order marks of some editors. Each would hide the section after it,
/// and joined files can have several.
fn read_pem(file: &Path) -> std::io::Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(file)?).replace('\u{feff}', ""))
}

/// Writes a private file so that a reader or a crash sees the old content or the new one.
fn replace(file: &Path, text: &str) -> std::io::Result<()> {
    node::atomic_file::replace(file, |draft| draft.write_all(text.as_bytes()))
}
