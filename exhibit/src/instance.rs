//! A protocol in one variant, ready for every command. An instance has no type parameter, so
//! [`make`] is the only function that is compiled for each protocol.

use checker::Bounds;
use model::Named;
use simulator::{AnySubject, Equipment, Scale, Subject};

use crate::exhibit::{Exhibit, Family, Lab};
use crate::names;
use crate::parameters::Parameter;
use crate::settings::Settings;

/// A protocol with a size, perhaps a mutant, and parameters.
pub(crate) struct Instance {
    /// The protocol and its clients.
    pub subject: AnySubject,
    /// The bounds of `synod check`, unless its options change them.
    pub bounds: Bounds,
    /// The smallest and the largest number of nodes.
    pub sizes: (usize, usize),
    /// The numbers of nodes that random runs draw in addition to the small ones.
    pub large_sizes: &'static [usize],
    /// The length of random runs, and how much happens in them.
    pub scale: Scale,
    /// The parameters with their values.
    pub parameters: Vec<Parameter>,
    /// The names of the parameters that `synod check` raises.
    pub growing: Vec<&'static str>,
    /// Whether clients make the requests of a node in turn instead of at random.
    pub in_turns: bool,
    changed_parameters: Box<ChangedParameters>,
}

/// Returns the parameters that differ from their defaults, with their values, for a number of
/// nodes.
type ChangedParameters = dyn Fn(usize) -> Vec<(String, String)>;

/// Creates the variant that the settings describe, or, if `is_quick`, one that takes seconds to
/// explore.
pub(crate) type Make = fn(&Settings, is_quick: bool) -> Result<Instance, String>;

impl Instance {
    /// Returns the parameters that differ from their defaults, with their values, for this number
    /// of nodes.
    pub fn changed_parameters(&self, nodes: usize) -> Vec<(String, String)> {
        let mut parameters = (self.changed_parameters)(nodes);
        parameters.extend(self.subject.equipment().parameters());
        parameters
    }
}

/// Creates an instance of `P`; see [`Make`].
pub(crate) fn make<P: Exhibit>(settings: &Settings, is_quick: bool) -> Result<Instance, String> {
    let (mut lab, bounds) = match is_quick {
        true => {
            let (lab, bounds) = P::quick();
            (lab, Some(bounds))
        }
        false => (Lab::<P>::new(P::CARD.size(settings.nodes)?), None),
    };
    lab.set_all(&protocol_parameters(settings))?;
    if let Some(name) = &settings.mutant {
        let mutant = P::Mutant::from_name(name);
        lab.mutant =
            Some(mutant.ok_or_else(|| unknown_mutant(P::CARD.name, name, &mutants::<P>()))?);
    }
    let original = lab.clone();
    Ok(Instance {
        bounds: bounds.unwrap_or_else(|| P::bounds(&lab)),
        sizes: P::CARD.sizes,
        large_sizes: P::LARGE_SIZES,
        scale: P::scale_of(&lab),
        parameters: lab.parameters(),
        growing: [P::GROWING, P::Family::GROWING].concat(),
        in_turns: P::Family::IN_TURNS,
        changed_parameters: Box::new(move |nodes| {
            let resized = (nodes != original.nodes).then(|| original.resized(nodes)).flatten();
            let lab = resized.unwrap_or_else(|| original.clone());
            changed_parameters(lab.parameters(), &Lab::<P>::new(lab.nodes).parameters())
        }),
        subject: P::with_clients(lab)
            .with_equipment(Equipment::default().with(&settings.parameters)?),
    })
}

/// Returns the parameters that belong to the protocol, not to its links and disks.
fn protocol_parameters(settings: &Settings) -> Vec<(&str, &str)> {
    let all = settings.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    all.filter(|(name, _)| !Equipment::has_parameter(name)).collect()
}

/// Returns the names of the protocol's mutants.
pub(crate) fn mutants<P: Exhibit>() -> Vec<String> {
    P::Mutant::ALL.iter().map(P::Mutant::to_string).collect()
}

fn changed_parameters(parameters: Vec<Parameter>, defaults: &[Parameter]) -> Vec<(String, String)> {
    let pairs = parameters.into_iter().zip(defaults);
    let changed = pairs.filter(|(parameter, default)| parameter.value != default.value);
    changed.map(|(parameter, _)| (parameter.name.to_string(), parameter.value)).collect()
}

fn unknown_mutant(name: &str, mutant: &str, mutants: &[String]) -> String {
    if mutants.is_empty() {
        return format!("there is no mutant {mutant:?}: {name} has no mutants");
    }
    let hint = names::suggest(mutant, mutants.iter().map(|known| (&**known, &**known)));
    let hint = hint.unwrap_or_else(|| format!("its mutants are: {}", mutants.join(", ")));
    format!("{name} has no mutant {mutant:?}; {hint}")
}
