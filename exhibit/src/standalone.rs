//! The family of a protocol whose interface no other protocol has.

use std::marker::PhantomData;

use model::{NodeId, Random};
use monitors::Monitor;

use crate::exhibit::{Exhibit, Family, Lab, Open};

/// A family with one protocol. `M` checks its interface. The protocol lists its own requests, and
/// random runs draw from them.
pub struct Standalone<M>(PhantomData<M>);

impl<P, M> Family<P> for Standalone<M>
where
    P: Exhibit<Family = Standalone<M>>,
    M: Monitor<P::Request, P::Indication> + Default + Send + Sync + 'static,
{
    const NAME: &'static str = "standalone";

    type Parameters = ();
    type Monitor = M;
    type Workload = Open;

    fn monitor(lab: &Lab<P>) -> M {
        let mut monitor = M::default();
        monitor.begin(lab.nodes);
        monitor
    }

    fn requests(_: &Lab<P>, _: NodeId) -> Vec<P::Request> {
        Vec::new()
    }

    fn request(lab: &Lab<P>, node: NodeId, _: u64, random: &mut Random) -> Option<P::Request> {
        let mut requests = P::requests(lab, node);
        let count = requests.len() as u64;
        (count > 0).then(|| requests.swap_remove(random.below(count) as usize))
    }
}
