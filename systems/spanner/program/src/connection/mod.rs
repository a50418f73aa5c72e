//! One connection of a client, from its first byte to its end.

mod encoding;
mod kerberos;
mod login;
mod messages;
mod peer;
pub mod socket;
mod statement_span;

use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use net::tls::Revocation;
use socket2::{SockRef, TcpKeepalive};
use spanner_sql::{Accounts, Error, Session};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

use self::login::Opened;
use self::peer::Peer;
use self::socket::{Input, Output};
use crate::flags::Spanner;
use crate::front::Front;
use crate::protocol::{Opening, Startup, backend};

/// The time in which a client must log in: PostgreSQL's `authentication_timeout`.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(60);

/// The time that a client has to read why its connection ends.
const FAREWELL_TIMEOUT: Duration = Duration::from_secs(1);

/// A silent machine loses its connection, and so its locks, after 30 s + 3 × 10 s. Other
/// transactions wait for them, so the usual five minutes are too long.
const KEEPALIVE: TcpKeepalive = TcpKeepalive::new()
    .with_time(Duration::from_secs(30))
    .with_interval(Duration::from_secs(10))
    .with_retries(3);

/// A login that has succeeded.
struct Admission {
    accounts: Accounts,
    /// Whether its user is one of the users file.
    is_listed: bool,
    /// The end of the trust in its certificate. It is `None` without TLS.
    revocation: Option<Revocation>,
}

/// The reason why a connection ends.
enum End {
    /// The client has left.
    Closed,
    /// The node ends it, and sends this error.
    Fatal(Error),
}

impl End {
    fn fatal(code: &'static str, message: impl Into<String>) -> End {
        End::Fatal(Error::new(code, message))
    }
}

impl From<io::Error> for End {
    fn from(error: io::Error) -> End {
        match error.kind() {
            io::ErrorKind::InvalidData => End::fatal("08P01", error.to_string()),
            _ => End::Closed,
        }
    }
}

/// Speaks the protocol until the connection ends. That aborts the client's transaction. With a
/// `refusal`, the client may only cancel a statement, and gets that error instead of a session.
pub async fn serve(
    flags: &Spanner,
    front: &Front,
    stream: TcpStream,
    refusal: Option<Error>,
) -> io::Result<()> {
    SockRef::from(&stream).set_tcp_keepalive(&KEEPALIVE)?;
    let (remote, deadline) = (stream.peer_addr()?, Instant::now() + LOGIN_TIMEOUT);
    let addresses = [remote, stream.local_addr()?];
    let Opened { stream, revocation, packet } =
        timeout_at(deadline, login::open(stream, &flags.access)).await??;
    let (input, mut output) = socket::split(stream);
    let end = match packet {
        Ok(Opening::Cancel(key)) => {
            front.cancel(key).await;
            End::Closed
        }
        Ok(Opening::Startup(_)) if flags.access.needs_tls() && revocation.is_none() => {
            End::fatal("28000", "this node needs TLS: connect with sslmode=verify-full")
        }
        Ok(Opening::Startup(startup)) => {
            let login = async {
                refusal.map_or(Ok(()), |error| Err(End::Fatal(error)))?;
                front.check_health().await.map_err(End::Fatal)?;
                let accounts = front.database.accounts(&startup.database);
                let mut accounts = accounts.await.map_err(End::Fatal)?;
                let is_listed = flags.access.lists(&startup.user);
                login::log_in(&startup, &flags.access, &accounts, &input, &mut output).await?;
                if is_listed {
                    accounts.note_listed_user();
                }
                Ok(Admission { accounts, is_listed, revocation })
            };
            match timeout_at(deadline, login).await? {
                Ok(admission) => {
                    run_session(&startup, admission, addresses, flags, front, &input, &mut output)
                        .await
                }
                Err(end) => end,
            }
        }
        Ok(Opening::Unsupported(major, minor)) => End::fatal(
            "0A000",
            format!("unsupported frontend protocol {major}.{minor}: server supports 3.0 to 3.0"),
        ),
        Ok(Opening::Tls | Opening::Gssapi) | Err(_) => {
            End::fatal("08P01", "invalid startup packet")
        }
    };
    let End::Fatal(error) = end else { return Ok(()) };
    if error.code == "28P01" {
        front.log_failed_login(remote);
    }
    backend::error(&mut output.buffer, "FATAL", &error);
    let farewell = async {
        output.flush().await?;
        output.shut_down().await?;
        // A close with unread input resets the connection, and the client could miss the error.
        input.closed().await;
        Ok(())
    };
    timeout(FAREWELL_TIMEOUT, farewell).await?
}

async fn run_session(
    startup: &Startup,
    Admission { accounts, is_listed, revocation }: Admission,
    addresses: [SocketAddr; 2],
    flags: &Spanner,
    front: &Front,
    input: &Input,
    output: &mut Output,
) -> End {
    let mut registration = front.sessions.register();
    let number = registration.key.session;
    let session = match connect(startup, number, addresses, flags, front, accounts) {
        Ok(session) => session,
        Err(error) => return End::Fatal(error),
    };
    registration.attach(session.canceller());
    let peer = Peer::new(input, output, flags.max_message_bytes(), &front.database);
    let canceller = session.canceller();
    let terminate = async |reason: &str| {
        canceller
            .terminate(Error::new("57P01", format!("terminating connection because {reason}")));
        pending().await
    };
    let removal = async {
        flags.access.removal(&startup.user).await;
        terminate("its user was removed").await
    };
    let distrust = async {
        match revocation {
            Some(revocation) => revocation.await,
            None => pending().await,
        }
        terminate("the CA of its certificate is no longer trusted").await
    };
    let Err(end) = tokio::select! {
        biased;
        never = removal, if is_listed => never,
        never = distrust => never,
        end = messages::serve(session, peer, registration.key, front) => end,
    };
    end
}

fn connect(
    startup: &Startup,
    number: i32,
    [client, server]: [SocketAddr; 2],
    flags: &Spanner,
    front: &Front,
    accounts: Accounts,
) -> Result<Session, Error> {
    let mut parameters = startup.all_settings().map_err(|word| {
        Error::new("0A000", format!("the option {word} is not supported: use -c NAME=VALUE"))
    })?;
    if parameters.iter().any(|(name, _)| ["user", "database"].contains(&name.as_str())) {
        return Err(Error::new("42704", "options cannot set the user or the database"));
    }
    let own = [("user", &startup.user), ("database", &startup.database)];
    parameters.splice(..0, own.map(|(name, value)| (name.into(), value.clone())));
    let isolation = flags.default_transaction_isolation().into();
    parameters.insert(0, ("synod.default.default_transaction_isolation".into(), isolation));
    let max_clients = front.max_clients.load(std::sync::atomic::Ordering::Relaxed);
    parameters.push(("synod.max_clients".into(), max_clients.to_string()));
    parameters.push(("synod.process_id".into(), number.to_string()));
    parameters.push(("synod.client_address".into(), client.to_string()));
    parameters.push(("synod.server_address".into(), server.to_string()));
    accounts.connect(&parameters)
}
