//! A minimal HTTP server for pages on the local machine.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

/// The longest body that is accepted: a story of tens of thousands of commands.
const MAX_BODY: u64 = 4 << 20;

/// The longest head that is accepted. Browsers send some hundred bytes.
const MAX_HEAD: u64 = 64 << 10;

/// How long a browser may take to send its request.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// A request of a browser.
pub enum Request<'a> {
    /// Asks for a path.
    Get(&'a str),
    /// Sends a body to a path.
    Post(&'a str, &'a str),
}

/// The response to a request.
pub enum Response {
    /// A page.
    Html(String),
    /// Data.
    Json(String),
    /// There is no such page, for this reason.
    NotFound(String),
}

impl Response {
    /// Says that a page does not exist.
    pub fn not_found() -> Response {
        Response::NotFound("This page does not exist.".into())
    }
}

/// Handles requests forever. `host` is the address that browsers must ask for.
///
/// # Errors
/// The listener fails. If a connection fails, the browser repeats its request.
pub fn serve(
    listener: &TcpListener,
    host: &str,
    handle: impl Fn(Request<'_>) -> Response + Sync,
) -> io::Result<()> {
    let handle = &handle;
    thread::scope(|scope| {
        for stream in listener.incoming() {
            let stream = stream?;
            // Browsers open connections before they need them, so each has a thread of its own.
            scope.spawn(move || handle_connection(stream, host, handle));
        }
        Ok(())
    })
}

/// Opens the page in the user's browser, if there is a desktop. The address is printed anyway, so
/// errors do not matter.
pub fn open_browser(url: &str) {
    let has_desktop =
        ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|name| std::env::var_os(name).is_some());
    let program = match cfg!(target_os = "macos") {
        true => "open",
        false if has_desktop => "xdg-open",
        false => return,
    };
    let quiet = || Stdio::null();
    let _ = Command::new(program).arg(url).stdin(quiet()).stdout(quiet()).stderr(quiet()).spawn();
}

fn handle_connection(
    mut stream: TcpStream,
    host: &str,
    handle: &impl Fn(Request<'_>) -> Response,
) -> io::Result<()> {
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    let mut reader = BufReader::new(stream.try_clone()?).take(MAX_HEAD);
    let mut request_line = String::new();
    reader.read_line(&mut request_line)?;
    let (mut length, mut is_local) = (0, false);
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line)? == 0 || line.trim().is_empty() {
            break;
        }
        let (name, value) = line.split_once(':').unwrap_or((&line, ""));
        match name.to_ascii_lowercase().as_str() {
            "content-length" => length = value.trim().parse().unwrap_or(0),
            // Prevents DNS rebinding: a foreign site whose name resolves to this machine has
            // another host.
            "host" => is_local = value.trim() == host || value.trim().starts_with("localhost:"),
            _ => {}
        }
    }
    let mut body = String::new();
    reader.set_limit(length);
    if length <= MAX_BODY {
        reader.read_to_string(&mut body)?;
    }
    let words: Vec<&str> = request_line.split_whitespace().collect();
    let response = match words[..] {
        _ if !is_local || length > MAX_BODY => Response::not_found(),
        ["GET", path, _] => handle(Request::Get(path)),
        ["POST", path, _] => handle(Request::Post(path, &body)),
        _ => Response::not_found(),
    };
    let (status, kind, body) = match response {
        Response::Html(page) => ("200 OK", "text/html; charset=utf-8", page),
        Response::Json(json) => ("200 OK", "application/json", json),
        Response::NotFound(why) => ("404 Not Found", "text/plain; charset=utf-8", why),
    };
    write!(
        stream,
        "HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {}\r\n\
         Connection: close\r\n\r\n{body}",
        body.len()
    )
}
