//! The names of the types and functions that users add.

use spanner_syntax::ast::{self, Name, UserType};
use spanner_values::{
    Columns, Error, Expr, Function, Identity, Result, Type, code, fail, is_in_postgres,
};

use super::Binder;
use super::literals::NameUse;
use crate::catalog::{Declared, Kind, PG_CATALOG, RowType, TRIGRAMS, TypeOid};
use crate::logical::Typed;

/// The functions of each extension, and whether they work.
const EXTENSION_FUNCTIONS: [(&str, &str, bool); 7] = [
    ("pg_stat_statements", "pg_stat_statements_reset", true),
    ("pg_trgm", "show_limit show_trgm similarity strict_word_similarity word_similarity", true),
    ("pg_trgm", "set_limit", false),
    (
        "uuid-ossp",
        "uuid_generate_v3 uuid_generate_v4 uuid_generate_v5 uuid_nil uuid_ns_dns uuid_ns_oid \
         uuid_ns_url uuid_ns_x500",
        true,
    ),
    ("pgcrypto", "crypt digest gen_random_bytes gen_random_uuid gen_salt hmac", true),
    ("uuid-ossp", "uuid_generate_v1 uuid_generate_v1mc", false),
    (
        "pgcrypto",
        "armor dearmor decrypt decrypt_iv encrypt encrypt_iv \
         pgp_armor_headers pgp_key_id pgp_pub_decrypt pgp_pub_decrypt_bytea \
         pgp_pub_encrypt pgp_pub_encrypt_bytea pgp_sym_decrypt pgp_sym_decrypt_bytea \
         pgp_sym_encrypt pgp_sym_encrypt_bytea",
        false,
    ),
];

impl Binder<'_> {
    /// Returns the schema of a built-in function, which may be that of its extension.
    pub(super) fn home_of(&self, function: &str) -> u32 {
        let mut all = EXTENSION_FUNCTIONS.iter();
        let found = all.find(|(_, names, _)| names.split(' ').any(|it| it == function));
        match found.and_then(|(extension, ..)| self.names.extension(extension)) {
            Some(extension) if !is_in_postgres(function) => extension.properties.schema,
            _ => PG_CATALOG,
        }
    }

    /// Binds a cast to a type of a user.
    pub(super) fn user_cast(&mut self, inner: &ast::Expr, to: &UserType) -> Result<Typed> {
        let names = self.names.clone();
        if let Some((extension, ty)) = names.find_citext(to) {
            self.note_name(&to.name, extension.oid, false);
            self.has_user_types |= !names.scope.is_stored;
            return self.expr(&ast::Expr::Cast(inner.clone().into(), (ty, -1)));
        } else if names.find_type(&to.name).is_err_and(|it| it.code == code::UNSUPPORTED)
            && !to.is_array
        {
            return self.row_cast(inner, &to.name);
        }
        let found = names.find_type(&to.name)?;
        self.note_name(&to.name, found.oid, false);
        match found.kind {
            Kind::Enum(_) => {}
            Kind::Composite(_) => {
                let oid = TypeOid::new(found.oid).array_if(to.is_array);
                return self.composite_cast(inner, self.catalog.declared(oid, None)?.ty);
            }
            _ if to.is_array => return Err(Error::unsupported("an array of a domain")),
            _ => return self.domain_cast(inner, found),
        }
        self.has_user_types |= !names.scope.is_stored;
        let element = Type::Enum(found.oid);
        let ty = if to.is_array { element.array().expect("An enum has arrays.") } else { element };
        self.expr(&ast::Expr::Cast(inner.clone().into(), (ty, -1)))
    }

    /// Binds a cast to the row type of a table or a view.
    fn row_cast(&mut self, inner: &ast::Expr, name: &Name) -> Result<Typed> {
        if self.is_verbatim && self.literals.is_none() {
            return Err(Error::unsupported("a table as a type in the definition of a table"));
        }
        let names = self.names.clone();
        let relation = names.find_row_type(name)?;
        self.note_name(name, relation.oid(), false);
        self.note_use(relation);
        self.has_user_types = true;
        let declared = Declared::of_rows(relation.oid(), relation.columns())?;
        self.has_collated_record |= declared.has_collated_field();
        let Declared { ty, row, row_type, .. } = declared;
        let row = row.expect("A row has fields.");
        let values = match inner {
            ast::Expr::Row(items) => self.row_items(items)?,
            _ => {
                let typed = self.operand(inner)?;
                if typed.declared == row_type {
                    // It stays NULL where an outer join has found no row.
                    return Ok(typed);
                } else if let (true, Some(oid)) = (typed.ty.is_string(), row_type) {
                    let parsed = self.parsed_row(typed, &row, oid)?;
                    return Ok(Typed::new(parsed, ty).declared_as(row_type));
                } else if typed.ty == ty || typed.ty == Type::Unknown {
                    if let (Expr::Parameter(place), Type::Unknown) = (&typed.expr, typed.ty) {
                        self.declared_parameters.extend(row_type.map(|oid| (*place, oid)));
                    }
                    return Ok(Typed::new(self.convert(typed, ty)?, ty).declared_as(row_type));
                } else if !matches!(typed.expr, Expr::Record(..)) {
                    return Err(Error::unsupported("this cast to the type of a table"));
                }
                let fields = super::expression::fields_of(&typed).unwrap_or_default();
                fields.into_iter().map(|it| it.value).collect()
            }
        };
        if values.len() != row.fields.len() {
            fail!(CANNOT_COERCE, "cannot cast type record to {}", name.name);
        } else if row.fields.iter().any(|it| it.domain.is_some()) {
            return Err(Error::unsupported("a cast to a row with a domain"));
        }
        let cast =
            |(value, to): (Typed, &Declared)| Ok(self.cast(value, (to.ty, to.modifier))?.expr);
        let fields = values.into_iter().zip(&row.fields).map(cast).collect::<Result<_>>()?;
        Ok(Typed::new(Expr::Record(row.shape.clone(), fields), ty).declared_as(row_type))
    }

    /// Reads a text as a row of a table, whose row type has this OID.
    fn parsed_row(&mut self, text: Typed, row: &RowType, oid: u32) -> Result<Expr> {
        if self.literals.is_some() || self.is_verbatim {
            return Err(Error::unsupported("a cast of a text to a row in a definition"));
        } else if row.fields.iter().any(|it| it.domain.is_some()) {
            return Err(Error::unsupported("a cast to a row with a domain"));
        }
        // Only the type of a user has an input function, which also applies the modifiers.
        let modifiers = row.fields.iter().map(|it| it.modifier).collect();
        let identity = Identity { oid, modifiers, field_oids: Vec::new() };
        let columns = Columns::intern_as(&row.shape.columns, Some(identity))?;
        Ok(self.cast(text, (Type::Composite(columns), -1))?.expr)
    }

    /// Returns whether a name means a function of an installed extension. Fails if it cannot mean
    /// any other, or if that function is missing here.
    pub(super) fn is_of_extension(&mut self, name: &Name) -> Result<bool> {
        let has_name = |(_, names, _): &&(_, &str, _)| names.split(' ').any(|it| it == name.name);
        let Some((extension, _, works)) = EXTENSION_FUNCTIONS.iter().find(has_name) else {
            return Ok(false);
        };
        let is_built_in = name.name == "gen_random_uuid";
        let names = self.names.clone();
        self.has_user_types |= !is_built_in && !names.scope.is_stored;
        let found = names.extension(extension).filter(|it| match &name.schema {
            Some(schema) => names.catalog.object_name(it.properties.schema) == schema,
            // The deparser prints no schema.
            None if names.scope.is_stored => true,
            None => names.search_order().any(|schema| schema == it.properties.schema),
        });
        match found {
            Some(_) if !works => Err(Error::unsupported(format!("function {}", name.name))),
            Some(_) if is_built_in => Ok(true),
            Some(extension) => {
                self.note_name(name, extension.oid, false);
                Ok(true)
            }
            None if is_built_in => Ok(false),
            None => fail!(UNDEFINED_FUNCTION, "function {} does not exist", name.name),
        }
    }

    /// Fails if an operator is one of `pg_trgm`, and that is not installed.
    pub(super) fn check_trigram_operator(&mut self, operator: &Function) -> Result<()> {
        let symbol = operator.name;
        if operator.arguments != [Type::Text; 2] || !symbol.contains('%') && !symbol.contains("<->")
        {
            return Ok(());
        }
        self.has_user_types |= !self.names.scope.is_stored;
        if self.names.extension(TRIGRAMS).is_none() {
            fail!(UNDEFINED_FUNCTION, "operator does not exist: text {symbol} text");
        }
        Ok(())
    }

    /// Notes the relation that a statement changes. No query of WITH can hide it.
    pub(super) fn note_changed_name(&mut self, name: &Name) {
        if let Some(literals) = &mut self.literals
            && let Ok((_, oid)) = self.names.find(name)
        {
            let name = name.clone();
            literals.add_name(NameUse { name, oid, needs_alias: false, hidden: Vec::new() });
        }
    }

    /// Notes that a name in the text means an object.
    pub(super) fn note_name(&mut self, name: &Name, oid: u32, needs_alias: bool) {
        let Some(literals) = &mut self.literals else { return };
        let common = self.levels.iter().flat_map(|it| &it.common).map(|it| &it.name);
        let hidden = common.chain(&self.recursive_names).cloned().collect();
        literals.add_name(NameUse { name: name.clone(), oid, needs_alias, hidden });
    }
}
