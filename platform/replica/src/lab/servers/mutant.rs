//! The mutants of a simulated server: those of joining, of membership, and of the application.

use std::fmt::{self, Display};
use std::marker::PhantomData;

use model::Named;

use crate::{JoinerMutant, MembershipMutant};

/// The mutants of joining, without the sound code.
const OF_JOINER: &[JoinerMutant] = JoinerMutant::ALL.split_at(1).1;

/// The number of mutants that all applications have.
const SHARED: usize = OF_JOINER.len() + MembershipMutant::ALL.len();

/// The number of mutants that a server can have, including those of its application.
const MAX_MUTANTS: usize = 64;

/// A deliberate bug in a server whose application has the mutants `M`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Mutant<M> {
    pub(super) index: MutantIndex,
    own: PhantomData<M>,
}

/// The position of a mutant in the list of all of them.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct MutantIndex(usize);

impl MutantIndex {
    pub fn of_joiner(self) -> Option<JoinerMutant> {
        OF_JOINER.get(self.0).copied()
    }

    pub fn of_membership(self) -> Option<MembershipMutant> {
        MembershipMutant::ALL.get(self.0.checked_sub(OF_JOINER.len())?).copied()
    }

    pub fn of_application<M: Named>(self) -> Option<M> {
        M::ALL.get(self.0.checked_sub(SHARED)?).copied()
    }
}

impl<M: Named> Mutant<M> {
    const NUMBERED: &'static [Self; MAX_MUTANTS] = &{
        let mut all = [Mutant { index: MutantIndex(0), own: PhantomData }; MAX_MUTANTS];
        let mut index = 0;
        while index < MAX_MUTANTS {
            all[index].index = MutantIndex(index);
            index += 1;
        }
        all
    };
}

impl<M: Named> Named for Mutant<M> {
    const ALL: &'static [Self] = Self::NUMBERED.split_at(SHARED + M::ALL.len()).0;
}

impl<M: Named> Display for Mutant<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.index.of_joiner().iter().try_for_each(|it| it.fmt(f))?;
        self.index.of_membership().iter().try_for_each(|it| it.fmt(f))?;
        self.index.of_application::<M>().iter().try_for_each(|it| Display::fmt(it, f))
    }
}
