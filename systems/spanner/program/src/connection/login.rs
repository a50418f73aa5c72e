//! The beginning of a connection: TLS, the first packet, and the ticket or the password.

use std::io;

use net::tls::Revocation;
use spanner_sql::Accounts;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::socket::{Input, Output, Stream};
use super::{End, kerberos};
use crate::access::Access;
use crate::protocol::{MAX_STARTUP_BYTES, Malformed, Opening, Reader, Startup, backend};
use crate::scram::{self, Challenge, MECHANISM};

/// A connection whose encryption is settled.
pub struct Opened {
    pub stream: Box<dyn Stream>,
    /// The end of the trust in its certificate. It is `None` without TLS.
    pub revocation: Option<Revocation>,
    /// The first packet after that.
    pub packet: Result<Opening, Malformed>,
}

/// Answers the requests for encryption, each at most once.
pub async fn open(mut stream: TcpStream, access: &Access) -> io::Result<Opened> {
    let (mut first, mut declined) = ([0], Vec::new());
    stream.peek(&mut first).await?;
    let tls = loop {
        // Since version 17, a client of PostgreSQL can begin with the handshake.
        if first == [net::tls::FIRST_BYTE] {
            break access.tls().ok_or(io::ErrorKind::InvalidData)?;
        }
        let packet = read_packet(&mut stream).await?;
        let is_request = matches!(packet, Ok(Opening::Tls | Opening::Gssapi));
        if !is_request || declined.contains(&packet) {
            return Ok(Opened { stream: Box::new(stream), revocation: None, packet });
        }
        if let Some(tls) = access.tls().filter(|_| packet == Ok(Opening::Tls)) {
            stream.write_all(b"S").await?;
            break tls;
        }
        stream.write_all(b"N").await?;
        declined.push(packet);
    };
    let mut stream = tls.accept(stream).await?;
    let revocation = tls.revocation(&stream);
    let packet = read_packet(&mut stream).await?;
    Ok(Opened { stream: Box::new(stream), revocation: Some(revocation), packet })
}

/// Settles the version of the protocol, and checks the client's ticket or password if it needs one.
pub async fn log_in(
    startup: &Startup,
    access: &Access,
    accounts: &Accounts,
    input: &Input,
    output: &mut Output,
) -> Result<(), End> {
    let user = &startup.user;
    if user.is_empty() {
        return Err(End::fatal("28000", "no PostgreSQL user name specified in startup packet"));
    }
    if startup.minor > 0 || !startup.extensions.is_empty() {
        backend::negotiate_version(&mut output.buffer, &startup.extensions);
    }
    if let Some(keytab) = access.kerberos(user, accounts.verifier(user)) {
        kerberos::log_in(startup, keytab, accounts, input, output).await?;
    } else if let Some(verifier) = access.verifier(user, accounts) {
        let mut exchange = async |code, data: &str| {
            backend::authentication(&mut output.buffer, code, data);
            output.flush().await?;
            let frame = input.next(MAX_STARTUP_BYTES).await?;
            frame.body.ok().filter(|_| frame.tag == b'p').ok_or_else(malformed)
        };
        let first = exchange(backend::SASL, &format!("{MECHANISM}\0\0")).await?;
        let first = first_message(&first).ok_or_else(malformed)?;
        let (challenge, answer) =
            Challenge::new(verifier, first, &scram::nonce()).ok_or_else(malformed)?;
        let last = exchange(backend::SASL_CONTINUE, &answer).await?;
        let answer = str::from_utf8(&last).ok().and_then(|last| challenge.verify(last));
        let answer = if access.has_expired(user, accounts) { None } else { answer };
        let answer = answer.ok_or_else(|| {
            End::fatal("28P01", format!("password authentication failed for user \"{user}\""))
        })?;
        backend::authentication(&mut output.buffer, backend::SASL_FINAL, &answer);
    } else if accounts.has_role(user) && !access.is_trusting(accounts) {
        let message = format!(
            "role \"{user}\" needs a password, because postgres has one: set it with ALTER ROLE"
        );
        return Err(End::fatal("28P01", message));
    }
    backend::authentication(&mut output.buffer, backend::AUTHENTICATED, "");
    Ok(())
}

/// Reads a packet and no byte after it. So no plain byte can pass for one that TLS protects.
async fn read_packet(stream: &mut impl Stream) -> io::Result<Result<Opening, Malformed>> {
    let length = stream.read_u32().await? as usize;
    if !(8..=MAX_STARTUP_BYTES).contains(&length) {
        return Ok(Err(Malformed::Layout));
    }
    let mut body = vec![0; length - 4];
    stream.read_exact(&mut body).await?;
    Ok(Opening::decode(&body))
}

/// Returns the first message of SCRAM from the body of a SASLInitialResponse.
fn first_message(body: &[u8]) -> Option<&str> {
    let mut body = Reader(body);
    body.text().ok().filter(|mechanism| *mechanism == MECHANISM)?;
    let message = body.value().ok()??;
    body.finish(str::from_utf8(message).ok()?).ok()
}

fn malformed() -> End {
    End::fatal("08P01", format!("expected a message of {MECHANISM}, without channel binding"))
}
