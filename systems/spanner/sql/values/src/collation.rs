//! The collations.
//!
//! Each is deterministic, so two strings are equal only if their bytes are. Spanner lacks the rules
//! of languages for order and case, and the binder refuses every operation that needs those.

/// The OID of a collation follows from its place here, so the list only grows at its end.
const NAMES: &str = "en_US en_US.utf8 und-x-icu cs-x-icu da-x-icu de-x-icu de-DE-x-icu en-x-icu \
    en-GB-x-icu en-US-x-icu es-x-icu es-ES-x-icu fi-x-icu fr-x-icu fr-FR-x-icu it-x-icu ja-x-icu \
    ko-x-icu nb-x-icu nl-x-icu pl-x-icu pt-x-icu pt-BR-x-icu ru-x-icu sv-x-icu tr-x-icu uk-x-icu \
    zh-x-icu";

const FIRST_OID: u32 = 12_400;

/// A collation other than the default.
#[derive(Clone, Copy, Debug)]
pub struct Collation {
    /// Its name in `pg_collation`.
    pub name: &'static str,
    /// Its OID.
    pub oid: u32,
}

impl Collation {
    /// The name of the database's collation, which orders by code points and knows all of Unicode.
    pub const DEFAULT: &str = "default";

    /// The collations that order by code points too, but have only the letters of ASCII.
    pub const ASCII: [Collation; 3] = [
        Collation { name: "C", oid: 950 },
        Collation { name: "POSIX", oid: 951 },
        Collation { name: "ucs_basic", oid: 12_340 },
    ];

    /// The end of the name of a function's variant for those.
    pub const ASCII_SUFFIX: &str = "/ascii";

    /// Returns those of languages.
    pub fn all() -> impl Iterator<Item = Collation> {
        NAMES.split(' ').zip(FIRST_OID..).map(|(name, oid)| Collation { name, oid })
    }

    /// Finds that of a language by its name.
    pub fn find(name: &str) -> Option<Collation> {
        Self::all().find(|it| it.name == name)
    }

    /// Returns its locale of ICU, unless it is one of the C library.
    pub fn icu_locale(self) -> Option<&'static str> {
        self.name.strip_suffix("-x-icu")
    }
}
