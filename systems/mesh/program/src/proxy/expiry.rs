//! Warns before a proxy's certificate expires. Nothing renews it by itself, and open connections
//! hide its end until the next handshake fails.

use std::path::{Path, PathBuf};
use std::time::Duration;

use mesh_proxy::identity;
use node::tls::Certificate;
use tokio::time::sleep;
use tokio_rustls::rustls::pki_types::UnixTime;
use tracing::warn;

/// The days before the end at which the warnings begin.
const NOTICE_DAYS: u64 = 14;

/// The time between two warnings.
const INTERVAL: Duration = Duration::from_secs(3600);

/// Watches the certificate in a file, forever.
pub async fn watch(file: PathBuf) {
    loop {
        if ends_soon(&file) {
            let file = file.display();
            warn!(
                event = "certificate",
                "{file} is not valid for {NOTICE_DAYS} more days: renew it"
            );
        }
        sleep(INTERVAL).await;
    }
}

/// Returns false for an unreadable file, which the next handshake reports.
fn ends_soon(file: &Path) -> bool {
    let later = Duration::from_secs(UnixTime::now().as_secs() + NOTICE_DAYS * 24 * 3600);
    let Some(bytes) = identity::read_certificate(file) else { return false };
    Certificate::parse(&bytes)
        .is_ok_and(|it| it.check_time(UnixTime::since_unix_epoch(later)).is_err())
}
