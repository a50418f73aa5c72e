//! What the registry holds: a protocol or an abstract specification, with its commands.

use specifications::CatalogEntry;

use crate::card::Card;
use crate::commands::{self, Runs};
use crate::exhibit::{Exhibit, Family};
use crate::instance::{make, mutants};
use crate::parameters::Parameter;
use crate::pinned::Pinned;
use crate::settings::{CheckOptions, Watch};

/// Returns the entry of a protocol.
pub const fn exhibit<P: Exhibit>() -> Entry {
    let runs = Runs::new(make::<P>, P::theory, P::THEORY_SIZES);
    Entry {
        card: Card { family: P::Family::NAME, ..P::CARD },
        counted: "nodes",
        model: "",
        mutants: mutants::<P>,
        pinned: P::PINNED,
        needs: P::NEEDS,
        companions: &[],
        check: if P::EXPLORED { Checked::Runs(runs) } else { Checked::Never },
        runs: Some(runs),
    }
}

/// A protocol or an abstract specification.
#[derive(Clone, Copy)]
pub struct Entry {
    /// Its name, description and source.
    pub card: Card,
    /// The unit of its size, as a plural.
    pub counted: &'static str,
    /// The system model of an abstract specification, in words. That of a protocol depends on its
    /// size.
    model: &'static str,
    /// Returns the names of its mutants, which the tools must catch.
    pub mutants: fn() -> Vec<String>,
    /// The results that tests expect.
    pub pinned: Pinned,
    /// The assumptions that it needs: without any one of them, simulations find a violation.
    pub needs: &'static [&'static str],
    companions: &'static [&'static str],
    check: Checked,
    /// The commands that need runs. An abstract specification has none.
    pub runs: Option<Runs>,
}

/// How an entry is explored.
#[derive(Clone, Copy)]
enum Checked {
    Never,
    Runs(Runs),
    States(&'static CatalogEntry),
}

impl Entry {
    /// Returns the entry of an abstract specification.
    pub fn specification(specification: &'static CatalogEntry) -> Entry {
        let checker::Card { name, what, family, file, source, default_size, ref sizes, .. } =
            specification.card;
        let sizes = (*sizes.start(), *sizes.end());
        Entry {
            card: Card { name, what, family, file, source, nodes: default_size, sizes },
            counted: specification.card.counted,
            model: specification.card.model,
            mutants: specification.mutants,
            pinned: Pinned::USUAL,
            needs: &[],
            companions: &[],
            check: Checked::States(specification),
            runs: None,
        }
    }

    /// Returns the same entry with the names of its companions: entries that test other parts of
    /// the same system. `synod sim` simulates them after this one.
    #[must_use]
    pub const fn with_companions(self, companions: &'static [&'static str]) -> Entry {
        Entry { companions, ..self }
    }

    /// Returns the names of its companions.
    pub fn companions(&self) -> &'static [&'static str] {
        self.companions
    }

    /// Returns the system model that it assumes at this size, in words.
    pub fn model(&self, nodes: usize) -> String {
        self.runs.as_ref().map_or(self.model.to_string(), |runs| runs.model(nodes))
    }

    /// Returns the parameters with their default values.
    pub fn parameters(&self) -> Vec<Parameter> {
        self.runs.as_ref().map_or_else(Vec::new, Runs::parameters)
    }

    /// Returns the names of the coverage marks.
    pub fn marks(&self) -> Vec<&'static str> {
        self.runs.as_ref().map_or_else(Vec::new, Runs::marks)
    }

    /// Returns whether it can be explored exhaustively.
    pub fn is_explored(&self) -> bool {
        !matches!(self.check, Checked::Never)
    }

    /// Explores it exhaustively.
    ///
    /// # Errors
    /// It cannot be explored, or there is no such variant.
    pub fn check(
        &self,
        check: &CheckOptions,
        watch: Watch<'_, checker::Progress>,
    ) -> Result<checker::Report, String> {
        match self.check {
            Checked::Never => Err(format!("{} cannot be explored; try synod sim", self.card.name)),
            Checked::Runs(runs) => runs.check(check, watch),
            Checked::States(specification) => commands::check_abstract(specification, check, watch),
        }
    }

    /// Returns the commands that need runs.
    ///
    /// # Errors
    /// It is an abstract specification, which has no runs.
    pub fn runs(&self) -> Result<&Runs, String> {
        let name = self.card.name;
        self.runs.as_ref().ok_or_else(|| {
            format!(
                "{name} is an abstract specification: it has states, but no runs; try synod check"
            )
        })
    }
}
