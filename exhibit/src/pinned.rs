//! The results that tests expect of a protocol. These numbers must not change unless the protocol
//! changes.
//!
//! Each protocol declares them in its [`Exhibit`](crate::Exhibit). Tests compare them with the
//! results of the functions that the commands use.

/// The results that tests expect of a protocol. Settings are written as on the command line:
/// `stays=2` sets a parameter, and `quick`, `crashes=1`, `timeouts=2`, `free-flush` and `fifo` are
/// options of `synod check`.
#[derive(Clone, Copy, Debug)]
pub struct Pinned {
    /// Explorations that find no violation and reach every mark: nodes, settings, distinct states,
    /// depth. A depth of 0 pins the number of states only, for state spaces that are too small to
    /// reach every mark.
    pub states: &'static [(usize, &'static str, u64, u64)],
    /// The length of a mutant's shortest counterexample: mutant, nodes, settings, steps.
    pub steps: &'static [(&'static str, usize, &'static str, u64)],
    /// For every mutant, the number of random runs within which it must be caught: about twice the
    /// number that it takes, or 0 for a mutant that only an exploration or a story catches. The
    /// name `*` stands for all mutants.
    pub runs: &'static [(&'static str, u64)],
    /// The number of random runs within which a violation must appear when the protocol runs
    /// without an assumption that it needs.
    pub needs: u64,
    /// The numbers of nodes with which random runs find no violation.
    pub sizes: &'static [usize],
    /// The number of random runs for each size.
    pub sound: u64,
    /// The smallest number of nodes with which random runs reach every mark. If it is above 3,
    /// smaller explorations need not reach every mark either.
    pub marks_from: usize,
}

impl Pinned {
    /// The defaults: random runs with one to five nodes, and no pinned explorations or mutants.
    pub const USUAL: Pinned = Pinned {
        states: &[],
        steps: &[],
        runs: &[],
        needs: 50,
        sizes: &[1, 2, 3, 4, 5],
        sound: 60,
        marks_from: 3,
    };
}
