//! The messages that a server sends. Each function appends one to a buffer.

use spanner_sql::{CHANGED_RESULT, Column, Message, Report, Status};

use super::fields::Writer;
use super::startup::CancelKey;

/// The code of AuthenticationOk.
pub const AUTHENTICATED: i32 = 0;
/// The code of AuthenticationGSS.
pub const GSS: i32 = 7;
/// The code of AuthenticationGSSContinue.
pub const GSS_CONTINUE: i32 = 8;
/// The code of AuthenticationSASL, which lists mechanisms.
pub const SASL: i32 = 10;
/// The code of AuthenticationSASLContinue.
pub const SASL_CONTINUE: i32 = 11;
/// The code of AuthenticationSASLFinal.
pub const SASL_FINAL: i32 = 12;

/// The tag of ParseComplete.
pub const PARSE_COMPLETE: u8 = b'1';
/// The tag of BindComplete.
pub const BIND_COMPLETE: u8 = b'2';
/// The tag of CloseComplete.
pub const CLOSE_COMPLETE: u8 = b'3';

/// Version 3.0, as the first packet has it.
pub const VERSION: i32 = 3 << 16;

/// Appends a message without a body.
pub fn signal(out: &mut Vec<u8>, tag: u8) {
    Writer::new(out, tag);
}

/// Appends a step of the login.
pub fn authentication(out: &mut Vec<u8>, code: i32, data: impl AsRef<[u8]>) {
    Writer::new(out, b'R').int(code).bytes(data.as_ref());
}

/// Appends NegotiateProtocolVersion, with the extensions that the server does not know.
pub fn negotiate_version(out: &mut Vec<u8>, extensions: &[String]) {
    let mut message = Writer::new(out, b'v');
    message.int(VERSION).int(extensions.len() as i32);
    extensions.iter().for_each(|name| _ = message.text(name));
}

/// Appends ParameterStatus.
pub fn parameter(out: &mut Vec<u8>, name: &str, value: &str) {
    Writer::new(out, b'S').text(name).text(value);
}

/// Appends BackendKeyData.
pub fn cancel_key(out: &mut Vec<u8>, key: CancelKey) {
    Writer::new(out, b'K').bytes(&key.encode());
}

/// Appends ReadyForQuery.
pub fn ready(out: &mut Vec<u8>, status: Status) {
    Writer::new(out, b'Z').bytes(match status {
        Status::Idle => b"I",
        Status::InTransaction => b"T",
        Status::Failed => b"E",
    });
}

/// Appends ParameterDescription.
pub fn parameter_types(out: &mut Vec<u8>, types: &[u32]) {
    let mut message = Writer::new(out, b't');
    message.count(types.len());
    types.iter().for_each(|oid| _ = message.bytes(&oid.to_be_bytes()));
}

/// Appends RowDescription, or NoData for a statement that returns no rows.
pub fn columns(out: &mut Vec<u8>, columns: Option<&[Column]>) {
    let Some(columns) = columns else { return signal(out, b'n') };
    let mut message = Writer::new(out, b'T');
    message.count(columns.len());
    for it in columns {
        message.text(&it.name).bytes(&it.table.to_be_bytes()).bytes(&it.number.to_be_bytes());
        message.bytes(&it.type_oid.to_be_bytes()).bytes(&it.type_size.to_be_bytes());
        message.int(it.type_modifier).bytes(&it.format.to_be_bytes());
    }
}

/// Appends ErrorResponse, with the severity `ERROR` or `FATAL`.
pub fn error(out: &mut Vec<u8>, severity: &str, error: &Report) {
    report(Writer::new(out, b'E'), severity, error);
}

/// Appends a message that a statement causes.
pub fn of_statement(out: &mut Vec<u8>, message: Message<'_>) {
    match message {
        Message::Columns(fields) => columns(out, Some(fields)),
        Message::Row(body) => _ = Writer::new(out, b'D').bytes(body),
        Message::Complete(tag) => _ = Writer::new(out, b'C').text(tag),
        Message::Empty => signal(out, b'I'),
        Message::Suspended => signal(out, b's'),
        Message::Notice(severity, notice) => report(Writer::new(out, b'N'), severity, notice),
        Message::CopyIn(count, is_binary) => begin_copy(Writer::new(out, b'G'), count, is_binary),
        Message::CopyOut(count, is_binary) => begin_copy(Writer::new(out, b'H'), count, is_binary),
        Message::CopyData(bytes) => _ = Writer::new(out, b'd').bytes(bytes),
        Message::CopyDone => signal(out, b'c'),
        Message::Notification { process_id, channel, payload } => {
            Writer::new(out, b'A').int(process_id).text(channel).text(payload);
        }
    }
}

fn begin_copy(mut message: Writer<'_>, columns: u16, is_binary: bool) {
    let (format, columns) = (u8::from(is_binary), usize::from(columns));
    message.bytes(&[format]).count(columns).bytes(&[0, format].repeat(columns));
}

fn report(mut message: Writer<'_>, severity: &str, report: &Report) {
    let position = report.position.map(|position| position.to_string());
    for (field, text) in [
        (b'S', Some(severity)),
        (b'V', Some(severity)),
        (b'C', Some(report.code)),
        (b'M', Some(&report.message)),
        (b'D', report.detail.as_deref()),
        (b'H', report.hint.as_deref()),
        (b'P', position.as_deref()),
        (b'W', report.context.as_deref()),
        (b's', report.schema.as_deref().or(report.table.as_ref().map(|_| "public"))),
        (b'd', report.data_type.as_deref()),
        (b't', report.table.as_deref()),
        (b'c', report.column.as_deref()),
        (b'n', report.constraint.as_deref()),
        // JDBC and asyncpg recognise this error by the function of PostgreSQL that raises it.
        (b'R', (report.message == CHANGED_RESULT).then_some("RevalidateCachedQuery")),
    ] {
        if let Some(text) = text {
            message.bytes(&[field]).text(text);
        }
    }
    message.bytes(&[0]);
}
