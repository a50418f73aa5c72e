//! A part of a write that can be undone.

use super::Edit;

impl Edit<'_> {
    /// Runs a function, and undoes its changes if it fails. Its first change copies one path of the
    /// object's tree.
    pub fn attempt<T, E>(&mut self, run: impl FnOnce(&mut Self) -> Result<T, E>) -> Result<T, E> {
        assert!(!self.is_serial(), "A serial write is undone by dropping a clone of the state.");
        let object = self.object.clone();
        let removed = self.removed.clone();
        let added = self.added.clone();
        let marking = self.marking.clone();
        let counting = self.counting.clone();
        let has_cleared = self.has_cleared;
        let sizes = self.sizes.clone();
        let result = run(self);
        if result.is_err() {
            *self.object = object;
            self.removed = removed;
            self.added = added;
            self.marking = marking;
            self.counting = counting;
            self.has_cleared = has_cleared;
            self.sizes = sizes;
        }
        result
    }
}
