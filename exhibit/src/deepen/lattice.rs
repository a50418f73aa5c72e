//! Chooses the next bounds to explore.
//!
//! A *branch* is a number of nodes, or the check of liveness; its bounds can be raised
//! independently of each other. An exploration covers all others of its branch whose bounds are
//! lower, so these are skipped. The next exploration is the one with the fewest expected states,
//! where states that its branch has already cost count too: no branch takes the time of the others.

/// Bounds of a branch: for each bound, how often it was raised.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Point {
    pub branch: usize,
    pub raised: Vec<u64>,
}

impl Point {
    /// Returns whether no bound is higher than that of the other point.
    fn is_within(&self, other: &Point) -> bool {
        self.branch == other.branch
            && self.raised.iter().zip(&other.raised).all(|(own, other)| own <= other)
    }

    fn raises(&self) -> u64 {
        self.raised.iter().sum()
    }
}

/// Explorations whose bounds can be raised from a common start.
#[derive(Clone, Debug)]
pub struct Branch {
    /// How often each bound can be raised. All branches have the same bounds.
    pub most: Vec<u64>,
    /// The expected number of states at its start, relative to that of the first branch.
    pub size: f64,
}

/// The explorations so far, and all that are possible.
#[derive(Clone, Debug, Default)]
pub struct Lattice {
    branches: Vec<Branch>,
    visits: Vec<Visit>,
}

#[derive(Clone, Debug)]
struct Visit {
    point: Point,
    states: f64,
    is_complete: bool,
}

/// How much a raised bound multiplies the states, as long as nothing is known about it.
const GROWTH: f64 = 4.0;

/// How much larger an unfinished exploration is expected to be than what it has visited.
const UNFINISHED: f64 = 4.0;

/// An exploration below this number of states takes milliseconds. It is not worth a step of its
/// own, so several bounds are raised at once.
const WORTHWHILE: f64 = 10_000.0;

impl Lattice {
    /// Adds a branch. The first one is explored first.
    pub fn add(&mut self, branch: Branch) {
        self.branches.push(branch);
    }

    /// Records an exploration. If it is not complete, it will be repeated when all others are
    /// expected to take at least as long.
    pub fn record(&mut self, point: Point, states: u64, is_complete: bool) {
        self.visits.push(Visit { point, states: states.max(1) as f64, is_complete });
    }

    /// Excludes a point, and all points above it.
    pub fn exclude(&mut self, point: Point) {
        self.visits.push(Visit { point, states: f64::INFINITY, is_complete: false });
    }

    /// Returns the start of the first branch.
    pub fn start(&self) -> Point {
        Point { branch: 0, raised: vec![0; self.branches[0].most.len()] }
    }

    /// Returns the next bounds, and the expected number of states.
    pub fn next(&self) -> Option<(Point, f64)> {
        let steps = (0..self.branches.len()).filter_map(|branch| self.next_in(branch));
        let steps = steps.take(if self.visits.is_empty() { 1 } else { usize::MAX });
        steps.min_by(|(a, states), (b, others)| {
            (self.spent(a.branch) + states).total_cmp(&(self.spent(b.branch) + others))
        })
    }

    fn next_in(&self, branch: usize) -> Option<(Point, f64)> {
        let start = Point { branch, raised: vec![0; self.branches[branch].most.len()] };
        let visits = self.visits.iter().filter(|visit| visit.point.branch == branch);
        let raised = visits.flat_map(|visit| match visit.is_complete {
            true => self.raised(&visit.point),
            false => vec![visit.point.clone()],
        });
        let points = [start].into_iter().chain(raised).filter(|point| !self.is_covered(point));
        let expected = points.map(|point| (self.expected(&point), point));
        let (states, point) = expected.min_by(|(a, _), (b, _)| a.total_cmp(b))?;
        let is_start = point.raises() == 0;
        let further = || if is_start { (point, states) } else { self.raise_further(point, states) };
        states.is_finite().then(further)
    }

    /// Raises lower bounds once more, while the exploration remains small compared with what its
    /// branch has already cost.
    fn raise_further(&self, mut point: Point, mut states: f64) -> (Point, f64) {
        let worthwhile = (self.spent(point.branch) / 2.0).max(WORTHWHILE);
        let highest = point.raised.iter().copied().max();
        let lower = self.raised(&point).into_iter();
        for next in lower.filter(|next| next.raised.iter().copied().max() == highest) {
            // Only the bound that was raised differs from the point before.
            let higher = point.raised.iter().zip(&next.raised).map(|(a, b)| *a.max(b)).collect();
            let higher = Point { raised: higher, ..next };
            let more = self.expected(&higher);
            if more <= worthwhile {
                (point, states) = (higher, more);
            }
        }
        (point, states)
    }

    /// Returns the points with one bound raised once more, the lowest bound first.
    fn raised(&self, point: &Point) -> Vec<Point> {
        let most = &self.branches[point.branch].most;
        let can_rise = (0..most.len()).filter(|&bound| point.raised[bound] < most[bound]);
        let mut can_rise: Vec<usize> = can_rise.collect();
        can_rise.sort_by_key(|&bound| point.raised[bound]);
        let raise = |bound| {
            let mut next = point.clone();
            next.raised[bound] += 1;
            next
        };
        can_rise.into_iter().map(raise).collect()
    }

    /// Returns whether a complete exploration has visited all states of this one.
    fn is_covered(&self, point: &Point) -> bool {
        let complete = || self.visits.iter().filter(|visit| visit.is_complete);
        complete().any(|visit| {
            // If raising some bounds has added no state, raising them further adds none either.
            let mut limited = point.clone();
            let same = complete().filter(|other| {
                other.states == visit.states && other.point.is_within(&visit.point)
            });
            for other in same {
                for bound in 0..limited.raised.len() {
                    if visit.point.raised[bound] > other.point.raised[bound] {
                        limited.raised[bound] = 0;
                    }
                }
            }
            limited.is_within(&visit.point)
        })
    }

    /// Returns the highest complete exploration below this one.
    fn below(&self, point: &Point) -> Option<&Visit> {
        let below = self.visits.iter().filter(|visit| {
            visit.is_complete && visit.point.is_within(point) && visit.point != *point
        });
        below.max_by_key(|visit| visit.point.raises())
    }

    /// Returns the number of states that an exploration is expected to visit.
    fn expected(&self, point: &Point) -> f64 {
        let unfinished = self.visits.iter().filter(|visit| !visit.is_complete);
        let unfinished = unfinished.filter(|visit| visit.point.is_within(point));
        let least = unfinished.map(|visit| visit.states * UNFINISHED).fold(0.0, f64::max);
        let expected = match (self.below(point), self.visits.first()) {
            (Some(below), _) => {
                let raises = point.raised.iter().zip(&below.point.raised);
                let growth = raises
                    .enumerate()
                    .map(|(bound, (now, before))| self.growth(bound).powf((now - before) as f64));
                below.states * growth.product::<f64>()
            }
            (None, Some(first)) => {
                let rest = if first.is_complete { 1.0 } else { UNFINISHED };
                let growth = GROWTH.powf(point.raises() as f64);
                first.states * rest * self.branches[point.branch].size * growth
            }
            (None, None) => 1.0,
        };
        expected.max(least)
    }

    /// Returns how much one raise of this bound has multiplied the states so far.
    fn growth(&self, bound: usize) -> f64 {
        let (mut sum, mut weight) = (0.0, 0.0);
        for visit in self.visits.iter().filter(|visit| visit.is_complete) {
            let Some(below) = self.below(&visit.point) else { continue };
            let raises = (visit.point.raises() - below.point.raises()) as f64;
            if visit.point.raised[bound] > below.point.raised[bound] {
                sum += (visit.states / below.states).ln() / raises / raises;
                weight += 1.0 / raises;
            }
        }
        if weight > 0.0 { (sum / weight).exp().max(1.0) } else { GROWTH }
    }

    /// Returns the number of states that a branch has cost so far.
    fn spent(&self, branch: usize) -> f64 {
        let visits = self.visits.iter().filter(|visit| visit.point.branch == branch);
        visits.map(|visit| visit.states).filter(|states| states.is_finite()).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How much each raise multiplies the states. The third bound has no effect.
    const GROWTHS: [u64; 4] = [3, 2, 1, 8];
    const START: u64 = 1_000;
    const SIZES: [u64; 2] = [1, 5];

    fn states(point: &Point) -> u64 {
        let growths = GROWTHS.iter().zip(&point.raised);
        START
            * SIZES[point.branch]
            * growths.map(|(g, &times)| g.pow(times as u32)).product::<u64>()
    }

    fn lattice(most: u64) -> Lattice {
        let branch = |size| Branch { most: vec![most; GROWTHS.len()], size };
        Lattice { branches: vec![branch(1.0), branch(0.5)], visits: Vec::new() }
    }

    /// Explores everything, and returns the points in their order.
    fn explore(mut lattice: Lattice) -> Vec<Point> {
        let mut order = Vec::new();
        while let Some((point, _)) = lattice.next() {
            lattice.record(point.clone(), states(&point), true);
            order.push(point);
        }
        order
    }

    #[test]
    fn every_bound_is_explored_and_none_twice() {
        let order = explore(lattice(3));
        assert_eq!(order[0], Point { branch: 0, raised: vec![0; 4] });
        for (at, point) in order.iter().enumerate() {
            let earlier = order[..at].iter().find(|earlier| point.is_within(earlier));
            assert_eq!(earlier, None, "{point:?} was covered");
        }
        for branch in 0..SIZES.len() {
            // The bound without an effect need not reach its end.
            let highest = Point { branch, raised: vec![3, 3, 0, 3] };
            assert!(order.iter().any(|point| highest.is_within(point)), "{order:?}");
        }
    }

    /// A bug that needs two raised bounds is found soon: before the search has cost many times what
    /// the smallest exploration that shows it costs.
    #[test]
    fn all_pairs_of_bounds_are_raised_early() {
        let order = explore(lattice(4));
        let pairs = (0..4).flat_map(|first| (0..first).map(move |second| (first, second)));
        for (first, second) in pairs {
            let mut bug = Point { branch: 0, raised: vec![0; 4] };
            (bug.raised[first], bug.raised[second]) = (1, 1);
            let found = order.iter().position(|point| bug.is_within(point));
            let found = found.expect("Every pair is explored.");
            let cost: u64 = order[..=found].iter().map(states).sum();
            let worthwhile = states(&bug).max(WORTHWHILE as u64);
            assert!(cost <= 20 * worthwhile, "{bug:?} costs {cost}: {order:?}");
        }
    }

    #[test]
    fn an_unfinished_exploration_waits_for_cheaper_ones() {
        let mut lattice = lattice(1);
        let start = lattice.next().expect("There is a first exploration.").0;
        lattice.record(start.clone(), 1_000_000, false);
        let (other, _) = lattice.next().expect("There are others.");
        assert_eq!(other.branch, 1);
        lattice.record(other.clone(), 10_000_000, false);
        assert_eq!(lattice.next().map(|(point, _)| point), Some(start.clone()));
        lattice.exclude(start);
        assert_eq!(lattice.next().map(|(point, _)| point), Some(other));
    }
}
