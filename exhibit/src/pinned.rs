//! The results that tests expect of a protocol. These numbers must not change unless the protocol
//! changes.
//!
//! Each protocol declares them in its [`Exhibit`](crate::Exhibit). Tests compare them with the
//! results of the functions that the commands use. After a deliberate change, `cargo xtask bless
//! pinned` writes the new numbers into the source.

/// The results that tests expect of a protocol. Settings are written as on the command line:
/// `stays=2` sets a parameter, and `quick`, `crashes=1`, `timeouts=2`, `free-flush` and `fifo` are
/// options of `synod check`.
///
/// ```
/// use exhibit::{Pinned, shortest, state_space};
///
/// const PINNED: Pinned = Pinned {
///     states: &[state_space!(nodes = 3, settings = "stays=2", states = 7_264, depth = 25)],
///     steps: &[shortest!(mutant = "grant-two", nodes = 3, steps = 4)],
///     ..Pinned::USUAL
/// };
/// assert_eq!(PINNED.states, [(3, "stays=2", 7_264, 25)]);
/// assert_eq!(PINNED.steps, [("grant-two", 3, "", 4)]);
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Pinned {
    /// Explorations that find no violation and reach every mark: nodes, settings, distinct states,
    /// depth. A depth of 0 pins the number of states only, for state spaces that are too small to
    /// reach every mark. [`state_space!`](crate::state_space) names these fields.
    pub states: &'static [(usize, &'static str, u64, u64)],
    /// The length of a mutant's shortest counterexample: mutant, nodes, settings, steps.
    /// [`shortest!`](crate::shortest) names these fields.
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

/// Pins the size of an exploration, for [`Pinned::states`]. `settings` may be left out, and so may
/// `depth` if the state space is too small to reach every mark.
#[macro_export]
macro_rules! state_space {
    (nodes = $nodes:expr, states = $($rest:tt)+) => {
        $crate::state_space!(nodes = $nodes, settings = "", states = $($rest)+)
    };
    (nodes = $nodes:expr, settings = $settings:expr, states = $states:expr $(,)?) => {
        ($nodes, $settings, $states, 0)
    };
    (
        nodes = $nodes:expr, settings = $settings:expr, states = $states:expr,
        depth = $depth:expr $(,)?
    ) => {
        ($nodes, $settings, $states, $depth)
    };
}

/// Pins the length of a mutant's shortest counterexample, for [`Pinned::steps`]. `settings` may be
/// left out.
#[macro_export]
macro_rules! shortest {
    (mutant = $mutant:expr, nodes = $nodes:expr, steps = $steps:expr $(,)?) => {
        ($mutant, $nodes, "", $steps)
    };
    (
        mutant = $mutant:expr, nodes = $nodes:expr, settings = $settings:expr,
        steps = $steps:expr $(,)?
    ) => {
        ($mutant, $nodes, $settings, $steps)
    };
}
