//! A replica acknowledges only a write that it has.
//!
//! The acknowledgement of a blind write also stands for a read. The replica must then have no
//! version that the write has missed, because that could be an acknowledged one with a later stamp.

use std::sync::Arc;

use model::Effect;

use super::Step;
use crate::node::Message;
use crate::store::Update;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Acknowledgements {
    /// The write that the current step may acknowledge, and whether it is blind.
    received: Option<(Arc<Update>, bool)>,
}

impl Acknowledgements {
    pub fn receive(&mut self, message: &Message) {
        if let Message::Update { update, after, .. } = message {
            self.received = Some((update.clone(), after.is_some()));
        }
    }

    pub(super) fn check(&mut self, Step { node, effects, .. }: &Step<'_>) -> Result<(), String> {
        let Some((update, is_blind)) = self.received.take() else { return Ok(()) };
        let is_acknowledged = effects.iter().any(|effect| {
            matches!(effect, Effect::SendDurable(_, answer)
                if matches!(answer.without_warning(), Message::Stored { .. }))
        });
        if !is_acknowledged {
            return Ok(());
        }
        let (object, context) = node.store().get(&update.key);
        if !context.covers(&update.context) {
            return Err(format!("acknowledges {update}, but has only {context}"));
        }
        if is_blind
            && let Some(object) = object
            && let Some((_, missed)) =
                object.iter().find(|(_, it)| !update.context.contains(it.dot))
        {
            return Err(format!(
                "acknowledges the blind {update}, which has missed {}",
                missed.dot
            ));
        }
        Ok(())
    }
}
