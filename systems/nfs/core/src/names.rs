//! Names of files. NFS has any bytes, and GFS has UTF-8 without colons.
//!
//! Each byte that GFS cannot take becomes the private character U+F000 plus that byte, as a colon
//! does in Cygwin. Such a character in a client's name is escaped itself, so every name returns as
//! it was given.

use alloc::string::String;
use alloc::vec::Vec;

/// The first of the private characters.
const ESCAPES: u32 = 0xf000;

/// Returns the name in GFS for a name of NFS.
pub fn encode(name: &[u8]) -> String {
    escape(name, true)
}

/// Returns the target of a symbolic link as GFS stores it. It keeps its colons.
pub fn encode_target(target: &[u8]) -> String {
    escape(target, false)
}

/// Returns the bytes of a name or a target.
pub fn decode(name: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(name.len());
    for letter in name.chars() {
        match escaped_byte(letter) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes
}

fn escape(bytes: &[u8], escapes_colons: bool) -> String {
    let private = |byte: &u8| char::from_u32(ESCAPES + u32::from(*byte));
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            if (letter == ':' && escapes_colons) || escaped_byte(letter).is_some() {
                text.extend(letter.encode_utf8(&mut [0; 4]).as_bytes().iter().filter_map(private));
            } else {
                text.push(letter);
            }
        }
        text.extend(chunk.invalid().iter().filter_map(private));
    }
    text
}

/// Returns the byte that a character stands for. None stands for a slash or a NUL.
fn escaped_byte(letter: char) -> Option<u8> {
    let byte = u8::try_from(u32::from(letter).checked_sub(ESCAPES)?).ok()?;
    (byte == b':' || !byte.is_ascii()).then_some(byte)
}
