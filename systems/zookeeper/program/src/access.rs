//! The flags that decide who may connect, and the TLS of the client ports.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use commands::failure::Failure;
use commands::system::Logins;
use net::tls::{Acceptor, FIRST_BYTE, Revocation, TlsStream, client_certificate};
use node::tls::{Certificate, Ciphers, Credentials, TlsFiles, TlsPolicy, TlsVersion};
use tokio::net::TcpStream;
use zookeeper::acl::Id;

use crate::jaas;
use crate::login::LoginFlags;

/// The flags.
#[derive(clap::Args, Clone)]
#[command(next_help_heading = "Access of clients")]
pub struct Access {
    /// The certificate of the client port, in PEM. The port then needs TLS, unless there is
    /// --secure-listen
    #[arg(long, value_name = "FILE", requires = "key_file")]
    cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// Clients need a certificate that one of these has signed. Its subject is their id of the
    /// scheme x509
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    trusted_ca_file: Option<PathBuf>,
    /// Also accept clients of TLS that have no certificate
    #[arg(long, requires = "trusted_ca_file")]
    optional_client_cert: bool,
    /// Serve clients with and without TLS on the client port
    #[arg(long, requires = "cert_file")]
    allow_plaintext: bool,
    /// A second client port, which needs TLS. ZooKeeper calls it secureClientPort
    #[arg(long, value_name = "IP:PORT", requires = "cert_file")]
    pub secure_listen: Option<SocketAddr>,
    /// The versions of TLS for clients: TLS1.2, TLS1.3 [default: both]
    #[arg(long, value_name = "VERSIONS", value_delimiter = ',', requires = "cert_file")]
    tls_versions: Vec<TlsVersion>,
    /// The cipher suites for clients, by the names of the IANA [default: all that are safe]
    #[arg(long, value_name = "SUITES", value_delimiter = ',', requires = "cert_file")]
    cipher_suites: Vec<String>,
    #[command(flatten)]
    pub login: LoginFlags,
    #[arg(skip)]
    tls: Arc<OnceLock<Acceptor>>,
}

/// A client port.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Port {
    Main,
    /// The one of `--secure-listen`.
    Secure,
}

/// A connection whose TLS, if it has any, is established.
pub enum Accepted {
    Plain(TcpStream),
    /// With the subject of the client's certificate.
    Tls(Box<TlsStream<TcpStream>>, Option<Id>, Revocation),
}

impl Access {
    /// Reads the files. A node notices changes of them while it runs.
    pub fn load(&self) -> Result<(), Failure> {
        if let Some((certificate, key)) = self.cert_file.clone().zip(self.key_file.clone()) {
            let acceptor = self.open_acceptor(certificate, key).map_err(Failure::new)?;
            _ = self.tls.set(acceptor);
        }
        self.login.load()
    }

    /// Returns how clients log in, if they must.
    pub fn logins(&self) -> Option<Logins> {
        self.is_restricted()
            .then(|| Logins::from_users_file(self.login.secret_file(), jaas::has_password))
    }

    /// Returns whether a client needs a certificate or a login before it can read anything.
    pub fn is_restricted(&self) -> bool {
        let needs_certificate = self.trusted_ca_file.is_some() && !self.optional_client_cert;
        self.login.needs_secret() || (needs_certificate && self.has_only_tls())
    }

    /// Returns whether every client needs TLS.
    pub fn has_only_tls(&self) -> bool {
        self.cert_file.is_some() && !self.allow_plaintext && self.secure_listen.is_none()
    }

    /// Returns the TLS if the client begins with it. The error says why it is refused.
    pub async fn choose(&self, stream: &TcpStream, port: Port) -> io::Result<Option<&Acceptor>> {
        let needs_tls = port == Port::Secure || self.has_only_tls();
        if !needs_tls && !self.allow_plaintext {
            return Ok(None);
        }
        let mut first = [0];
        if stream.peek(&mut first).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        if first == [FIRST_BYTE] {
            return Ok(Some(self.tls.get().expect("A node loads its flags first.")));
        }
        if needs_tls {
            return Err(io::Error::new(ErrorKind::PermissionDenied, "it does not speak TLS"));
        }
        Ok(None)
    }

    fn open_acceptor(&self, certificate: PathBuf, key: PathBuf) -> Result<Acceptor, String> {
        let oldest = self.tls_versions.iter().min().unwrap_or(&TlsVersion::V1_2);
        let newest = self.tls_versions.iter().max().unwrap_or(&TlsVersion::V1_3);
        let mut policy = TlsPolicy::default();
        policy.ciphers = Ciphers::select(*oldest, *newest, &self.cipher_suites)?;
        policy.allows_anonymous_callers = self.optional_client_cert;
        let files = TlsFiles {
            certificate,
            key,
            trusted: self.trusted_ca_file.clone(),
            requires_certificates: self.trusted_ca_file.is_some(),
            is_self_signed: false,
        };
        let credentials = Credentials::load_with(files, policy).map_err(|why| why.to_string())?;
        Ok(Arc::new(credentials).acceptor())
    }
}

impl Accepted {
    /// Establishes TLS.
    pub async fn with_tls(stream: TcpStream, tls: &Acceptor) -> io::Result<Accepted> {
        let stream = tls.accept(stream).await?;
        let revocation = tls.revocation(&stream);
        let own = client_certificate(&stream).and_then(|der| Certificate::parse(der).ok());
        let subject = own.map(|certificate| Id::X509(certificate.distinguished_name()));
        Ok(Accepted::Tls(Box::new(stream), subject, revocation))
    }
}
