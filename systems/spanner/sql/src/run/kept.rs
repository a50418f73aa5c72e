//! What a statement keeps.

#[derive(Default)]
pub struct Kept {
    pub row_sets: std::collections::HashMap<usize, Vec<spanner_values::Row>>,
}
