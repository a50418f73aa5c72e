//! The traits that a protocol and its family implement to join the lab.
//!
//! Each protocol type implements [`Exhibit`]. All protocols with the same interface share one
//! [`Family`]. Every command works with these two traits.

use checker::{Bounds, Flushing};
use model::{Invariant, Moment, NodeId, NodeSet, Protocol, Random};
use monitors::Monitor;
use simulator::rename::Symmetry;
use simulator::{AnySubject, Layout, OpenLoop, Scale, Sketch, SystemModel, ThreadSafe, Workload};

use crate::card::Card;
use crate::checked_invariants::{self, CheckedInvariants};
use crate::common_parameters::CommonParameters;
use crate::parameters::{Parameter, Parameters, Setting};
use crate::pinned::Pinned;
use crate::theory::{Measure, UP_TO_64};

/// A protocol of the lab. Every command works on all types that implement this trait.
pub trait Exhibit: Protocol + ThreadSafe {
    /// Its family: protocols with the same interface, monitor and clients.
    type Family: Family<Self>;
    /// Its own parameters, or `()` if it has none.
    type Parameters: Parameters;

    /// Its name, description and source in the registry.
    const CARD: Card;
    /// The assumptions of its system model that it needs: without any one of them, simulations or
    /// explorations find a violation. The names are those of [`SystemModel::weaker`].
    const NEEDS: &'static [&'static str] = &[];
    /// The results that tests expect.
    const PINNED: Pinned = Pinned::USUAL;
    /// The numbers of nodes above five that random runs also draw, because only they reach some of
    /// its code.
    const LARGE_SIZES: &'static [usize] = &[];
    /// Whether `synod check` can explore it.
    const EXPLORED: bool = true;
    /// Whether half of the random runs also aim faults at rare events and at coverage marks.
    const AIMS_FAULTS: bool = false;
    /// How rarely random runs check steps; see [`simulator::Subject::STEP_SAMPLING`].
    const STEP_SAMPLING: u32 = 1;

    /// Those of its own parameters that `synod check` raises step by step: numbers, or switches
    /// that are `false` by default. Each higher value must allow more runs.
    const GROWING: &'static [&'static str] = &[];

    /// Creates the process of a node.
    fn process(lab: &Lab<Self>, node: NodeId) -> Self;

    /// Returns the invariants that are checked: those of the protocol, unless the lab adds some.
    fn invariants() -> Vec<Invariant<Self>> {
        Self::INVARIANTS.to_vec()
    }

    /// Changes the defaults of its family's parameters.
    fn usual(lab: Lab<Self>) -> Lab<Self> {
        lab
    }

    /// Returns one more parameter, for the values of an exercise. It serves a protocol whose type
    /// `Parameters` is released, and so cannot gain a field. [`Lab::exercise`] reads it, and
    /// [`check_parameters`](Exhibit::check_parameters) must check it.
    fn exercise() -> Option<Parameter> {
        None
    }

    /// Checks that the parameters are valid at this size.
    ///
    /// # Errors
    /// A parameter is invalid. The error begins with its name.
    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        let _ = lab;
        Ok(())
    }

    /// Returns its system model: what it assumes about links, processes and time.
    fn model(lab: &Lab<Self>) -> SystemModel;

    /// Returns the monitor that checks its interface.
    fn monitor(lab: &Lab<Self>) -> MonitorOf<Self> {
        Self::Family::monitor(lab)
    }

    /// Returns what the clock of a node shows when a story or an exploration begins. Only protocols
    /// that read their clocks need it.
    fn clock(lab: &Lab<Self>, node: NodeId) -> Moment {
        let _ = (lab, node);
        Moment::ZERO
    }

    /// Returns the time of day at a node when a run begins. Only protocols that read this second
    /// clock need it. Jumps then move the time of day, and the other clock is monotonic.
    fn time_of_day(lab: &Lab<Self>, node: NodeId) -> Option<Moment> {
        let _ = (lab, node);
        None
    }

    /// Returns the bytes of a message on a link with a bandwidth, if it stands for more than its
    /// encoding holds.
    fn message_size(lab: &Lab<Self>, message: &Self::Message) -> Option<u64> {
        let _ = (lab, message);
        None
    }

    /// Returns the requests that the checker may make at `node`, in any order and each at most
    /// once. Stories may use the same requests.
    fn requests(lab: &Lab<Self>, node: NodeId) -> Vec<Self::Request> {
        Self::Family::requests(lab, node)
    }

    /// Returns the request with this number in a random run.
    fn request(
        lab: &Lab<Self>,
        node: NodeId,
        count: u64,
        random: &mut Random,
    ) -> Option<Self::Request> {
        Self::Family::request(lab, node, count, random)
    }

    /// Returns the variant with the clients of its random runs: by default, those of its family.
    fn with_clients(lab: Lab<Self>) -> AnySubject {
        AnySubject::new(lab, <Self::Family as Family<Self>>::Workload::default())
    }

    /// Returns the Byzantine nodes of a story or an exploration. A random run draws its own.
    fn byzantine(lab: &Lab<Self>) -> NodeSet {
        let _ = lab;
        NodeSet::EMPTY
    }

    /// Returns the messages that a Byzantine node may forge for another node.
    fn forgeries(lab: &Lab<Self>, from: NodeId, to: NodeId) -> Vec<Self::Message> {
        let _ = (lab, from, to);
        Vec::new()
    }

    /// Returns which nodes are interchangeable, if any. The checker then explores fewer states.
    fn symmetry(lab: &Lab<Self>) -> Option<Symmetry<Lab<Self>>> {
        let _ = lab;
        None
    }

    /// Returns whether the checker continues from this state.
    fn within(lab: &Lab<Self>, nodes: &[&Self]) -> bool {
        let _ = (lab, nodes);
        true
    }

    /// Returns the bounds of `synod check`. Few protocols without a disk need crashes: for safety,
    /// a node that has stopped forever is the same as one that is slow forever.
    fn bounds(lab: &Lab<Self>) -> Bounds {
        let _ = lab;
        Bounds { flushing: Flushing::Eager, ..Bounds::default() }
    }

    /// Returns a smaller exploration for `synod check --all --quick`. It takes seconds at most.
    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(Self::CARD.nodes);
        let bounds = Self::bounds(&lab);
        (lab, bounds)
    }

    /// Returns what pictures call a node beside its number, such as "coordinator" or "N42".
    fn node_name(lab: &Lab<Self>, node: NodeId) -> Option<String> {
        let _ = (lab, node);
        None
    }

    /// Returns where the nodes stand in a picture.
    fn layout(lab: &Lab<Self>) -> Layout {
        let _ = lab;
        Layout::Circle
    }

    /// Returns what a picture shows of the state of this node.
    fn sketch(&self) -> Sketch {
        Sketch::default()
    }

    /// Returns the length of random runs, and how much happens in them.
    fn scale() -> Scale {
        Scale::default()
    }

    /// Does the same for a protocol whose parameters change the length of its runs.
    fn scale_of(lab: &Lab<Self>) -> Scale {
        let _ = lab;
        Self::scale()
    }

    /// Returns the textbook's formulas for the costs that the family measures. Each has the name of
    /// its cost, the formula in words, and its value at this size.
    fn formulas(nodes: f64) -> Vec<Formula> {
        let _ = nodes;
        Vec::new()
    }

    /// Returns measured costs with their formulas, for this number of nodes.
    fn theory(nodes: usize) -> Vec<Measure> {
        compare(&Lab::<Self>::new(nodes), &Self::formulas(nodes as f64))
    }

    /// The numbers of nodes for which [`theory`](Exhibit::theory) is shown.
    const THEORY_SIZES: &'static [usize] = UP_TO_64;

    /// Returns the same variant with another number of nodes, if the protocol supports it.
    /// Shrinking uses this to show a failure with as few nodes as possible.
    fn resized(lab: &Lab<Self>, nodes: usize) -> Option<Lab<Self>> {
        Self::CARD.size(Some(nodes)).ok().map(|nodes| Lab { nodes, ..lab.clone() })
    }
}

/// A protocol with a size, parameters and possibly a mutant. The commands work on this type.
#[derive(Debug)]
pub struct Lab<P: Exhibit> {
    /// The number of nodes.
    pub nodes: usize,
    /// The mutant that replaces the sound protocol, if any.
    pub mutant: Option<P::Mutant>,
    /// The protocol's own parameters.
    pub own: P::Parameters,
    /// The parameters for how clients use the protocol in an exploration.
    pub usage: <P::Family as Family<P>>::Parameters,
    /// The invariants that are checked, and the values of an exercise.
    pub checked: CommonParameters,
}

impl<P: Exhibit> Clone for Lab<P> {
    fn clone(&self) -> Lab<P> {
        let Lab { nodes, mutant, own, usage, checked } = self;
        let (own, usage, checked) = (own.clone(), usage.clone(), checked.clone());
        Lab { nodes: *nodes, mutant: *mutant, own, usage, checked }
    }
}

impl<P: Exhibit> Lab<P> {
    /// Returns the sound protocol with its default parameters.
    pub fn new(nodes: usize) -> Lab<P> {
        let (own, usage) = Default::default();
        let checked = CommonParameters { invariants: CheckedInvariants::all(), exercise: None };
        P::usual(Lab { nodes, mutant: None, own, usage, checked })
    }

    /// Replaces the sound protocol with this mutant.
    pub fn mutant(self, mutant: P::Mutant) -> Lab<P> {
        Lab { mutant: Some(mutant), ..self }
    }

    /// Sets parameters, written as on the command line: `stays=2 invariants=none`.
    ///
    /// # Panics
    /// A parameter does not exist, or does not accept its value.
    pub fn with(mut self, parameters: &str) -> Lab<P> {
        let pairs = parameters.split_whitespace().map(|it| it.split_once('=').unwrap_or((it, "")));
        self.set_all(&Vec::from_iter(pairs)).unwrap_or_else(|why| panic!("{why}"));
        self
    }

    /// Sets a parameter to a value that is given as text.
    ///
    /// # Errors
    /// The parameter does not exist, or does not accept this value.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        self.set_all(&[(name, value)])
    }

    /// Sets parameters and then checks them together, so that their order does not matter.
    pub(crate) fn set_all(&mut self, parameters: &[(&str, &str)]) -> Result<(), String> {
        for &(name, value) in parameters {
            let result = match name {
                checked_invariants::NAME => {
                    Some(self.checked.invariants.set(&Self::invariant_names(), value))
                }
                _ if P::exercise().is_some_and(|parameter| parameter.name == name) => {
                    self.checked.exercise = Some(value.to_string());
                    Some(Ok(()))
                }
                _ => self.own.set(name, value).or_else(|| self.usage.set(name, value)),
            };
            set_result(result, P::CARD.name, name, &|| self.parameters())?;
        }
        if parameters.is_empty() { Ok(()) } else { P::check_parameters(self) }
    }

    /// Returns the same variant with another number of nodes, if its parameters are valid there. A
    /// protocol whose parameters name nodes implements [`Exhibit::resized`] with this.
    pub fn resized_if_valid(&self, nodes: usize) -> Option<Lab<P>> {
        let lab = Lab { nodes: P::CARD.size(Some(nodes)).ok()?, ..self.clone() };
        P::check_parameters(&lab).is_ok().then_some(lab)
    }

    /// Returns the value of the parameter [`Exhibit::exercise`], or the default of its type.
    ///
    /// # Errors
    /// The value is not of this type. The error begins with the parameter's name.
    pub fn exercise<S: Setting + Default>(&self) -> Result<S, String> {
        let (Some(text), Some(parameter)) = (&self.checked.exercise, P::exercise()) else {
            return Ok(S::default());
        };
        S::read(text).map_err(|why| format!("{} {why}", parameter.name))
    }

    /// Returns the parameters with their values.
    pub fn parameters(&self) -> Vec<Parameter> {
        let mut list = self.own.list();
        if let Some(mut parameter) = P::exercise() {
            parameter.value = self.checked.exercise.clone().unwrap_or(parameter.value);
            list.push(parameter);
        }
        list.extend(self.usage.list());
        let invariants = Self::invariant_names();
        if !invariants.is_empty() {
            list.push(self.checked.invariants.parameter(&invariants));
        }
        list
    }

    /// Returns the same variant with these parameters, which [`draw_parameters`] has drawn.
    ///
    /// # Panics
    /// A parameter does not exist, or does not accept its value.
    pub(crate) fn with_drawn(&self, parameters: &[(String, String)]) -> Lab<P> {
        let mut lab = self.clone();
        for (name, value) in parameters {
            lab.set(name, value).expect("A run draws only valid parameters.");
        }
        lab
    }

    fn invariant_names() -> Vec<&'static str> {
        P::invariants().iter().map(|invariant| invariant.name).collect()
    }
}

/// Draws values for some of the parameters that random runs may change. Each is changed in half of
/// the cases, so that some runs combine several tiny limits and others have just one.
pub(crate) fn draw_parameters(
    parameters: Vec<Parameter>,
    random: &mut Random,
) -> Vec<(String, String)> {
    let can_change = parameters.into_iter().filter(|parameter| !parameter.drawn.is_empty());
    let mut drawn = Vec::new();
    for Parameter { name, drawn: mut values, .. } in can_change {
        let choice = random.below(values.len() as u64) as usize;
        if random.chance(1, 2) {
            drawn.push((name.to_string(), values.swap_remove(choice)));
        }
    }
    drawn
}

/// Returns the result of setting a parameter, with the names of all parameters if there is none of
/// this name. It is not generic, so that it is compiled once.
fn set_result(
    result: Option<Result<(), String>>,
    protocol: &str,
    name: &str,
    parameters: &dyn Fn() -> Vec<Parameter>,
) -> Result<(), String> {
    let Some(result) = result else {
        let parameters = parameters();
        let names: Vec<&str> = parameters.iter().map(|known| known.name).collect();
        let all = if names.is_empty() { "none".to_string() } else { names.join(", ") };
        let hint = crate::names::suggest(name, names.iter().map(|&known| (known, known)));
        let hint = hint.unwrap_or(format!("it has: {all}"));
        return Err(format!("{protocol} has no parameter {name:?}; {hint}"));
    };
    result.map_err(|why| format!("{name} {why}"))
}

/// A family: what protocols with the same interface share.
pub trait Family<P: Exhibit>: Sized + 'static {
    /// The name of the family.
    const NAME: &'static str;
    /// Whether clients make the requests of [`requests`](Family::requests) in turn (enter, leave),
    /// each after the response to the previous one, instead of at random.
    const IN_TURNS: bool = false;

    /// Those of its parameters that `synod check` raises; see [`Exhibit::GROWING`].
    const GROWING: &'static [&'static str] = &[];

    /// Parameters for how clients use the protocol in an exploration.
    type Parameters: Parameters;
    /// The monitor that checks the interface.
    type Monitor: Monitor<P::Request, P::Indication> + Send + Sync;
    /// The clients of a random run.
    type Workload: Workload<P::Request, P::Indication> + Default + 'static;

    /// Creates a monitor.
    fn monitor(lab: &Lab<P>) -> Self::Monitor;

    /// Returns the requests of an exploration; see [`Exhibit::requests`].
    fn requests(lab: &Lab<P>, node: NodeId) -> Vec<P::Request>;

    /// Returns a request of a random run; see [`Exhibit::request`].
    fn request(lab: &Lab<P>, node: NodeId, count: u64, random: &mut Random) -> Option<P::Request>;

    /// Measures the costs of using the protocol, in runs without faults.
    fn costs(lab: &Lab<P>) -> Vec<Cost> {
        let _ = lab;
        Vec::new()
    }
}

/// The monitor of a protocol's family.
pub type MonitorOf<P> = <<P as Exhibit>::Family as Family<P>>::Monitor;

/// A measured cost: its name, its counting convention, and its value.
pub struct Cost(pub &'static str, pub &'static str, pub f64);

/// The formula for a cost: the cost's name, the formula in words, and its value.
pub struct Formula(pub &'static str, pub &'static str, pub f64);

/// Pairs each formula with the measured cost of the same name.
pub fn compare<P: Exhibit>(lab: &Lab<P>, formulas: &[Formula]) -> Vec<Measure> {
    if formulas.is_empty() {
        return Vec::new();
    }
    let costs = P::Family::costs(lab);
    let measure = |&Formula(name, formula, expected): &Formula| {
        let cost = costs.iter().find(|Cost(what, ..)| *what == name);
        let Cost(what, convention, measured) = cost.unwrap_or_else(|| {
            panic!("{} has a formula for {name:?}, which its family does not measure", P::CARD.name)
        });
        Measure::exact(lab.nodes, what, convention, *measured, (formula, expected))
    };
    formulas.iter().map(measure).collect()
}

/// The workload of most protocols: clients send requests at random times, without waiting for
/// responses.
pub type Open = OpenLoop;
