//! Searches in a `jsonb`, and changed copies of one.

use crate::jsonb::{Jsonb, Member, element_at, parse_subscript};
use crate::{Result, Value, error, fail};

/// Containment compares each element of an array with each of another. This many comparisons take
/// about a second.
const MAX_COMPARISONS: usize = 1 << 26;

/// The change at the end of a path.
#[derive(Clone, Copy)]
pub(crate) enum Edit<'a> {
    /// Removes the value.
    Delete,
    /// Replaces the value, if there is one.
    Replace(&'a Jsonb),
    /// Replaces the value, or adds it.
    Set(&'a Jsonb),
    /// Adds a member, or an element before the one at the path.
    InsertBefore(&'a Jsonb),
    /// Adds a member, or an element after the one at the path.
    InsertAfter(&'a Jsonb),
}

impl<'a> Edit<'a> {
    /// Returns the value to add if the last step of the path finds none.
    fn addition(self) -> Option<&'a Jsonb> {
        match self {
            Edit::Delete | Edit::Replace(_) => None,
            Edit::Set(new) | Edit::InsertBefore(new) | Edit::InsertAfter(new) => Some(new),
        }
    }
}

impl Jsonb {
    /// Returns the value at a path of keys and subscripts.
    pub(crate) fn follow(&self, path: &[Value]) -> Option<&Jsonb> {
        path.iter().try_fold(self, |value, step| match value {
            _ if step.is_null() => None,
            Jsonb::Array(elements) => element_at(elements, parse_subscript(step.text())?),
            _ => value.member(step.text()),
        })
    }

    /// Returns the elements of an array, or else the value itself.
    pub(crate) fn as_elements(&self) -> &[Jsonb] {
        if let Jsonb::Array(elements) = self { elements } else { std::slice::from_ref(self) }
    }

    /// Returns whether it is this string.
    pub(crate) fn is_string(&self, wanted: &str) -> bool {
        matches!(self, Jsonb::String(text) if **text == *wanted)
    }

    /// Returns the result of `@>`. An array contains a scalar, but only as a whole document.
    pub(crate) fn contains(&self, part: &Jsonb) -> Result<bool> {
        if part.is_scalar() {
            return Ok(self.as_elements().iter().any(|it| it.compare_parts(part).is_eq()));
        }
        self.contains_part(part, &mut 0)
    }

    /// Returns the result of `||`.
    pub(crate) fn concatenate(&self, other: &Jsonb) -> Jsonb {
        match (self, other) {
            (Jsonb::Object(a), Jsonb::Object(b)) => Jsonb::object([&a[..], &b[..]].concat()),
            _ => Jsonb::Array([self.as_elements(), other.as_elements()].concat().into()),
        }
    }

    /// Removes the members that are `null`, at any depth.
    pub(crate) fn without_nulls(&self) -> Jsonb {
        match self {
            Jsonb::Array(all) => Jsonb::Array(all.iter().map(Jsonb::without_nulls).collect()),
            Jsonb::Object(members) => {
                let kept = members.iter().filter(|it| !matches!(it.1, Jsonb::Null));
                Jsonb::Object(kept.map(|it| (it.0.clone(), it.1.without_nulls())).collect())
            }
            _ => self.clone(),
        }
    }

    /// Changes the value at a path, of which `level` steps lead to this value. Nothing changes if
    /// a step before the last finds no value.
    pub(crate) fn edited(&self, path: &[Value], level: usize, edit: Edit) -> Result<Jsonb> {
        if path[level].is_null() {
            fail!(NULL_NOT_ALLOWED, "path element at position {} is null", level + 1);
        }
        Ok(match self {
            Jsonb::Array(all) => Jsonb::Array(edit_array(all.to_vec(), path, level, edit)?.into()),
            Jsonb::Object(all) => Jsonb::object(edit_object(all.to_vec(), path, level, edit)?),
            _ => self.clone(),
        })
    }

    fn contains_part(&self, part: &Jsonb, comparisons: &mut usize) -> Result<bool> {
        *comparisons += 1;
        if *comparisons > MAX_COMPARISONS {
            fail!(TOO_COMPLEX, "a containment needs more than {MAX_COMPARISONS} comparisons");
        }
        match (self, part) {
            (Jsonb::Object(_), Jsonb::Object(members)) => {
                for (key, wanted) in members.iter() {
                    let Some(own) = self.member(key) else { return Ok(false) };
                    if !own.contains_part(wanted, comparisons)? {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            (Jsonb::Array(own), Jsonb::Array(elements)) => {
                'wanted: for wanted in elements.iter() {
                    for element in own.iter() {
                        if element.contains_part(wanted, comparisons)? {
                            continue 'wanted;
                        }
                    }
                    return Ok(false);
                }
                Ok(true)
            }
            _ => Ok(self.compare_parts(part).is_eq()),
        }
    }
}

fn edit_object(
    mut members: Vec<Member>,
    path: &[Value],
    level: usize,
    edit: Edit,
) -> Result<Vec<Member>> {
    let key = path[level].text();
    let is_last = level + 1 == path.len();
    match (members.iter().position(|it| *it.0 == *key), edit) {
        (None, _) if is_last => members.extend(edit.addition().map(|it| (key.into(), it.clone()))),
        (None, _) => {}
        (Some(at), _) if !is_last => members[at].1 = members[at].1.edited(path, level + 1, edit)?,
        (Some(at), Edit::Delete) => _ = members.remove(at),
        (Some(at), Edit::Replace(new) | Edit::Set(new)) => members[at].1 = new.clone(),
        (Some(_), _) => {
            return Err(error!(INVALID_PARAMETER, "cannot replace existing key")
                .with_hint("Use jsonb_set to replace the value of a key."));
        }
    }
    Ok(members)
}

fn edit_array(
    mut elements: Vec<Jsonb>,
    path: &[Value],
    level: usize,
    edit: Edit,
) -> Result<Vec<Jsonb>> {
    let (step, position) = (path[level].text(), level + 1);
    let Some(subscript) = parse_subscript(step) else {
        fail!(INVALID_TEXT, "path element at position {position} is not an integer: \"{step}\"")
    };
    let count = elements.len() as i64;
    let index = if subscript < 0 { subscript + count } else { subscript };
    let is_last = position == path.len();
    let at = index.clamp(0, count) as usize;
    if !(0..count).contains(&index) {
        if is_last && let Some(new) = edit.addition() {
            elements.insert(at, new.clone());
        }
        return Ok(elements);
    }
    match edit {
        _ if !is_last => elements[at] = elements[at].edited(path, level + 1, edit)?,
        Edit::Delete => _ = elements.remove(at),
        Edit::Replace(new) | Edit::Set(new) => elements[at] = new.clone(),
        Edit::InsertBefore(new) => elements.insert(at, new.clone()),
        Edit::InsertAfter(new) => elements.insert(at + 1, new.clone()),
    }
    Ok(elements)
}
