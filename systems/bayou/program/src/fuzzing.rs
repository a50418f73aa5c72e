//! The entry point of the fuzz target, which the property tests share.

use crate::sql::operation::Document;
use crate::token::Token;
use crate::transfer;

/// Passes bytes to every parser: writes in JSON and in SQL, names, sessions and transfers. Returns
/// how many have accepted them.
pub fn decode(mut input: &[u8]) -> usize {
    let text = String::from_utf8_lossy(input);
    let mut read_transfer = || {
        transfer::read_header(&mut input)?;
        while transfer::read_batch(&mut input, &std::env::temp_dir())?.is_some() {}
        crate::error::Result::Ok(())
    };
    let accepted = [
        read_transfer().is_ok(),
        Document::parse(text.as_bytes()).and_then(Document::compile).is_ok(),
        Document::from_sql(&*text).compile().is_ok(),
        text.parse::<bayou::WriteId>().is_ok(),
        Token::parse(&text, 0).is_ok(),
    ];
    accepted.into_iter().filter(|is_accepted| *is_accepted).count()
}
