//! The shape of a value: the variants of its enums, without their numbers and texts.
//!
//! A system wraps the messages of each layer in a variant of the next, so the outermost variant
//! alone does not tell a heartbeat from a commit.

use std::hash::{Hash, Hasher};

use model::Fingerprint;

/// The number of variants that count. With more, nearly every batch would have a shape of its own.
const VARIANTS: usize = 6;

/// Returns a hash of the first variants in a value.
pub(super) fn shape(value: &impl Hash) -> u64 {
    let mut shape = Shape::default();
    value.hash(&mut shape);
    shape.finish()
}

#[derive(Default)]
struct Shape {
    variants: [u8; VARIANTS],
    count: usize,
}

impl Hasher for Shape {
    fn write(&mut self, _: &[u8]) {}

    /// A derived `Hash` passes each discriminant to this method.
    fn write_isize(&mut self, variant: isize) {
        if self.count < VARIANTS {
            self.variants[self.count] = variant as u8;
            self.count += 1;
        }
    }

    fn finish(&self) -> u64 {
        Fingerprint::of(&&self.variants[..self.count])
    }
}

#[cfg(test)]
mod tests {
    use super::shape;

    #[test]
    fn inner_variants_count_and_contents_do_not() {
        let of = |value: Option<Result<u64, &str>>| shape(&value);
        assert_eq!(of(Some(Ok(1))), of(Some(Ok(2))));
        assert_eq!(of(Some(Err("a"))), of(Some(Err("bc"))));
        assert_ne!(of(Some(Ok(1))), of(Some(Err("a"))));
    }
}
