//! Certificates that a node makes for itself. They encrypt connections, but nobody can check them.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use rcgen::{CertificateParams, KeyPair};
use rustls::pki_types::UnixTime;

use super::certificate::Certificate;
use super::files::{TlsFiles, read_certificates};
use crate::error::Error;
use crate::private;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// The longest validity. A certificate has no dates after the year 9999.
const MAX_YEARS: u32 = 5000;

impl TlsFiles {
    /// Returns a certificate in this folder for a node with these names. If there is none yet, this
    /// makes one.
    ///
    /// # Errors
    /// Fails if the folder cannot be written.
    pub fn self_signed(folder: &Path, names: Vec<String>) -> Result<TlsFiles, Error> {
        TlsFiles::self_signed_for(folder, names, None)
    }

    /// Returns a certificate as [`TlsFiles::self_signed`] does. A new one is valid for this number
    /// of years, or without an end. One that has expired is replaced.
    ///
    /// # Errors
    /// Fails if the folder cannot be written.
    pub fn self_signed_for(
        folder: &Path,
        names: Vec<String>,
        years: Option<u32>,
    ) -> Result<TlsFiles, Error> {
        let (certificate, key) = (folder.join("cert.pem"), folder.join("key.pem"));
        if !(key.exists() && is_valid(&certificate)) {
            let new = generate(names, years).map_err(|error| Error::Config(error.to_string()))?;
            let write = || {
                private::create_dir_all(folder)?;
                // A crash must not leave the old certificate beside the new key.
                write_durably(&certificate, "")?;
                write_durably(&key, &new.1)?;
                write_durably(&certificate, &new.0)?;
                File::open(folder)?.sync_all()
            };
            write().map_err(|error| {
                let folder = folder.display();
                Error::Config(format!("cannot write a certificate to {folder}: {error}"))
            })?;
        }
        let (trusted, requires_certificates, is_self_signed) = (None, false, true);
        Ok(TlsFiles { certificate, key, trusted, requires_certificates, is_self_signed })
    }
}

fn is_valid(file: &Path) -> bool {
    read_certificates(file).is_ok_and(|chain| {
        Certificate::parse(&chain[0]).and_then(|own| own.check_time(UnixTime::now())).is_ok()
    })
}

/// Returns a certificate and its key, in PEM.
fn generate(names: Vec<String>, years: Option<u32>) -> Result<(String, String), rcgen::Error> {
    let mut parameters = CertificateParams::new(names)?;
    if let Some(years) = years {
        let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(UnixTime::now().as_secs());
        parameters.not_before = now;
        parameters.not_after = now + DAY * 365 * years.min(MAX_YEARS);
    }
    let key = KeyPair::generate()?;
    Ok((parameters.self_signed(&key)?.pem(), key.serialize_pem()))
}

fn write_durably(file: &Path, text: &str) -> io::Result<()> {
    let mut file = private::create(file)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}
