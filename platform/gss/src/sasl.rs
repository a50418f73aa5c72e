//! The server's side of the SASL mechanism `GSSAPI` (RFC 4752), without a security layer.
//!
//! | the client sends | the server responds |
//! |---|---|
//! | its token | its own token, if the client has asked for one |
//! | nothing, if it has got a token | the layers that it offers, wrapped |
//! | its layer and the identity that it wants, wrapped | success |

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use crate::acceptor::Login;
use crate::refusal::{Refusal, code, require};

const NO_SECURITY_LAYER: u8 = 1;

/// One authentication. It begins as the default value, and ends with success or the first error.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Exchange(State);

/// The response to a message of the client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    /// The server sends these bytes, and the exchange continues.
    Challenge(Vec<u8>),
    /// The client has proved itself. The server has no further bytes to send.
    Done {
        /// The client.
        login: Box<Login>,
        /// The identity as which it wants to act, or an empty text. The server must judge that.
        authorization: String,
    },
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
enum State {
    #[default]
    Begun,
    Replied(Box<Login>),
    Offered(Box<Login>),
    Ended,
}

impl Exchange {
    /// Takes the client's next message. `accept` gets the one that is a token.
    ///
    /// # Errors
    /// Fails if the client does not prove itself, or wants a security layer.
    pub fn step(
        &mut self,
        message: &[u8],
        accept: impl FnOnce(&[u8]) -> Result<Login, Refusal>,
    ) -> Result<Step, Refusal> {
        match core::mem::replace(&mut self.0, State::Ended) {
            // RFC 4422, 5: a client without an initial response gets an empty challenge.
            State::Begun if message.is_empty() => {
                self.0 = State::Begun;
                Ok(Step::Challenge(Vec::new()))
            }
            State::Begun => {
                let login = Box::new(accept(message)?);
                if login.reply.is_empty() {
                    return Ok(self.offer(login));
                }
                let reply = login.reply.clone();
                self.0 = State::Replied(login);
                Ok(Step::Challenge(reply))
            }
            State::Replied(login) if message.is_empty() => Ok(self.offer(login)),
            State::Offered(mut login) => {
                let (choice, _) = login.context.unwrap(message)?;
                let malformed = || Refusal::malformed("the choice of a security layer");
                let ([layer, ..], name) = choice.split_first_chunk::<4>().ok_or_else(malformed)?;
                let text = "the server offers no security layer: use TLS";
                require(*layer == NO_SECURITY_LAYER, code::POLICY, text)?;
                let authorization = str::from_utf8(name).map_err(|_| malformed())?.into();
                Ok(Step::Done { login, authorization })
            }
            State::Replied(_) | State::Ended => {
                Err(Refusal::new(code::BADORDER, "the exchange expects no such message"))
            }
        }
    }

    fn offer(&mut self, mut login: Box<Login>) -> Step {
        // Without a layer, the size of its buffer is zero.
        let offer = login.context.wrap(&[NO_SECURITY_LAYER, 0, 0, 0], false);
        self.0 = State::Offered(login);
        Step::Challenge(offer)
    }
}
