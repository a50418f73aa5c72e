//! How a model's operations are written in recorded histories.

use super::event::Event;
use super::layout::ValueLayout;
use crate::history::History;
use crate::model::Model;

/// The result of an operation, as the event that ends it records it.
pub enum Response<O> {
    /// The operation completed with this output.
    Output(O),
    /// The operation did not happen.
    Failed,
    /// The outcome is unknown.
    Indefinite,
}

/// How a model's operations are written in recorded histories.
pub trait Notation: Model {
    /// Whether the model only compares values with each other. They may then be of any kind.
    const ONLY_COMPARES_VALUES: bool = false;

    /// Where events have their values.
    const LAYOUT: ValueLayout =
        if Self::ONLY_COMPARES_VALUES { ValueLayout::Flat } else { ValueLayout::Recorded };

    /// Returns the input of a call. Errors say what is wrong with the event.
    fn input(&self, event: &Event) -> Result<Self::Input, String>;

    /// Returns the name of the function of a call.
    fn function(&self, input: &Self::Input) -> &'static str;

    /// Returns whether `f` is a name of the function of a call.
    fn is_function(&self, input: &Self::Input, f: &str) -> bool {
        f == self.function(input)
    }

    /// Returns the result that an `ok` or `fail` event records for the call. Errors say why the
    /// event does not match the call.
    fn response(
        &self,
        input: &Self::Input,
        event: &Event,
    ) -> Result<Response<Self::Output>, String>;

    /// Adds to each operation what only the whole history reveals about it.
    fn completed(
        &self,
        history: History<Self::Input, Self::Output>,
    ) -> History<Self::Input, Self::Output> {
        history
    }
}
