//! The description of a protocol in the registry.

/// The description of a protocol in the registry.
#[derive(Clone, Copy, Debug)]
pub struct Card {
    /// The name on the command line.
    pub name: &'static str,
    /// A description of one sentence, without the full stop.
    pub what: &'static str,
    /// The name of its family.
    pub family: &'static str,
    /// The path of its source file.
    pub file: &'static str,
    /// The paper or book that defines it.
    pub source: &'static str,
    /// The default number of nodes.
    pub nodes: usize,
    /// The smallest and the largest number of nodes in the lab.
    pub sizes: (usize, usize),
}

impl Card {
    /// The defaults: three nodes, and sizes from one to nine. The registry fills in the family.
    pub const USUAL: Card =
        Card { name: "", what: "", family: "", file: "", source: "", nodes: 3, sizes: (1, 9) };

    /// Returns the given number of nodes, or the default, if the protocol supports it.
    ///
    /// # Errors
    /// The protocol does not support this size. The error names the sizes that it supports.
    pub fn size(&self, nodes: Option<usize>) -> Result<usize, String> {
        let (least, most) = self.sizes;
        match nodes.unwrap_or(self.nodes) {
            nodes if (least..=most).contains(&nodes) => Ok(nodes),
            nodes => Err(format!("{} takes {least} to {most} nodes, not {nodes}", self.name)),
        }
    }
}
