//! The messages that a client sends after its login.

use bytes::Bytes;

use super::fields::{Malformed, Reader};

/// A message of a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Message<'a> {
    /// Runs statements, in the simple protocol.
    Query(&'a str),
    /// Prepares a statement.
    Parse {
        /// Its name, which may be empty.
        name: &'a str,
        /// Its SQL.
        text: &'a str,
        /// The types of its first parameters. The server infers those that are 0.
        types: Vec<u32>,
    },
    /// Creates a portal.
    Bind(Bind<'a>),
    /// Asks for the types of parameters and columns.
    Describe(Target, &'a str),
    /// Runs a portal.
    Execute {
        /// Its name.
        portal: &'a str,
        /// The number of rows after which it is suspended, or 0.
        max_rows: u32,
    },
    /// Drops a statement or a portal.
    Close(Target, &'a str),
    /// Asks for the responses so far.
    Flush,
    /// Ends a series of messages, and its implicit transaction.
    Sync,
    /// Carries any part of the input of COPY.
    CopyData(&'a [u8]),
    /// Ends that input.
    CopyDone,
    /// Aborts COPY, for this reason.
    CopyFail(&'a str),
    /// Calls a function by its number.
    FunctionCall,
    /// Ends the connection.
    Terminate,
}

/// The kind of thing that a name stands for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Target {
    /// A prepared statement.
    Statement,
    /// A statement with the values of its parameters.
    Portal,
}

/// The message that creates a portal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bind<'a> {
    /// The name of the portal.
    pub portal: &'a str,
    /// The name of its statement.
    pub statement: &'a str,
    /// The formats of the values: none if all are text, one for all, or one for each.
    pub formats: Vec<i16>,
    /// The values of the parameters.
    pub values: Vec<Option<Bytes>>,
    /// The formats of the result's columns, likewise.
    pub results: Vec<i16>,
}

impl<'a> Message<'a> {
    /// Decodes a message.
    ///
    /// # Errors
    /// Fails unless the body has exactly the fields that the tag demands.
    pub fn decode(tag: u8, body: &'a [u8]) -> Result<Message<'a>, Malformed> {
        let mut body = Reader(body);
        let message = match tag {
            b'Q' => Message::Query(body.text()?),
            b'P' => {
                let (name, text, count) = (body.text()?, body.text()?, body.count()?);
                let types = body.bytes(4 * count)?.as_chunks().0.iter();
                Message::Parse {
                    name,
                    text,
                    types: types.map(|it| u32::from_be_bytes(*it)).collect(),
                }
            }
            b'B' => Message::Bind(Bind {
                portal: body.text()?,
                statement: body.text()?,
                formats: decode_formats(&mut body)?,
                values: decode_values(&mut body)?,
                results: decode_formats(&mut body)?,
            }),
            b'D' => Message::Describe(Target::decode(&mut body)?, body.text()?),
            b'E' => Message::Execute {
                portal: body.text()?,
                max_rows: body.int()?.try_into().unwrap_or(0),
            },
            b'C' => Message::Close(Target::decode(&mut body)?, body.text()?),
            b'H' => Message::Flush,
            b'S' => Message::Sync,
            b'd' => return Ok(Message::CopyData(body.0)),
            b'c' => Message::CopyDone,
            b'f' => Message::CopyFail(body.text()?),
            b'F' => return Ok(Message::FunctionCall),
            b'X' => Message::Terminate,
            _ => return Err(Malformed::Tag(tag)),
        };
        body.finish(message)
    }

    /// Returns whether a message has this tag. After any other byte, the stream makes no sense.
    pub fn is_tag(tag: u8) -> bool {
        Message::decode(tag, &[]) != Err(Malformed::Tag(tag))
    }
}

impl Target {
    fn decode(body: &mut Reader<'_>) -> Result<Target, Malformed> {
        match body.byte()? {
            b'S' => Ok(Target::Statement),
            b'P' => Ok(Target::Portal),
            _ => Err(Malformed::Layout),
        }
    }
}

fn decode_formats(body: &mut Reader<'_>) -> Result<Vec<i16>, Malformed> {
    let format = |code| match code as i16 {
        code @ (0 | 1) => Ok(code),
        code => Err(Malformed::Format(code)),
    };
    (0..body.count()?).map(|_| format(body.count()?)).collect()
}

/// Copies the values, because a portal that shared the connection's buffer would keep all of it.
fn decode_values(body: &mut Reader<'_>) -> Result<Vec<Option<Bytes>>, Malformed> {
    (0..body.count()?).map(|_| Ok(body.value()?.map(Bytes::copy_from_slice))).collect()
}
