//! The templates of `to_char` for numbers, and of `to_number`.

use super::Registry;
use crate::{Error, Numeric, Result, Type, Value, fail};

/// A `numeric` column has at most 1,000 digits.
const MAX_TEMPLATE_BYTES: usize = 2000;

/// A template: an optional FM, a text, a sign, digits, a sign and a text. Others are refused.
struct Template<'a> {
    is_compact: bool,
    before: &'a str,
    sign: Sign,
    /// The digits and commas before the point.
    whole: String,
    /// The digits after the point, if there is one.
    fraction: Option<String>,
    after: &'a str,
}

#[derive(Clone, Copy, PartialEq)]
enum Sign {
    /// A minus or a space before the first digit.
    Default,
    /// S before the digits.
    Leading,
    /// S after the digits.
    Trailing,
    /// MI after the digits.
    TrailingMinus,
}

pub(super) fn add(all: &mut Registry) {
    all.add("to_char", "int4 text: text stable, int8 text: text stable", |a, _| {
        Template::parse(a[1].text())?.format(&Numeric::new(a[0].int().into(), 0))
    });
    all.add("to_char", "numeric text: text stable", |a, _| {
        Template::parse(a[1].text())?.format(a[0].numeric())
    });
    all.add("to_char", "float4 text: text stable", |a, _| format_float(a, f32::DIGITS));
    all.add("to_char", "float8 text: text stable", |a, _| format_float(a, f64::DIGITS));
    all.add("to_number", "text text: numeric stable", |a, _| {
        Template::parse(a[1].text())?.read(a[0].text())
    });
}

/// Formats a float, of whose fraction the template keeps no more digits than are significant.
fn format_float(arguments: &[Value], digits: u32) -> Result<Value> {
    let mut template = Template::parse(arguments[1].text())?;
    let number = arguments[0].float();
    let room = (digits as usize).saturating_sub(format!("{:.0}", number.abs()).len());
    let scale = template.scale().min(room);
    let rounded = Numeric::parse(&format!("{number:.scale$}")).unwrap_or(Ok(Numeric::NaN))?;
    // With a shortened fraction, PostgreSQL would also drop what follows it.
    let has_suffix =
        !template.after.is_empty() || matches!(template.sign, Sign::Trailing | Sign::TrailingMinus);
    let loses_parts = scale < template.scale() && (scale == 0 || has_suffix);
    if loses_parts || rounded.sign() == 0 && number.is_sign_negative() {
        return Err(Error::unsupported("to_char of this float"));
    } else if let Some(fraction) = &mut template.fraction {
        fraction.truncate(scale);
    }
    template.format(&rounded)
}

impl<'a> Template<'a> {
    fn parse(text: &'a str) -> Result<Template<'a>> {
        let refusal = || Error::unsupported(format!("the template \"{text}\" for a number"));
        let is_literal = |it: char| !it.is_ascii_alphanumeric() && !".,\"\\".contains(it);
        let after_prefix = text.strip_prefix("FM").or(text.strip_prefix("fm"));
        let rest = after_prefix.unwrap_or(text);
        let (before, rest) = rest.split_at(rest.len() - rest.trim_start_matches(is_literal).len());
        let (digits, after) = rest.split_at(rest.trim_end_matches(is_literal).len());
        let digits = digits.to_ascii_uppercase().replace('G', ",").replace('D', ".");
        let (sign, digits) = if let Some(rest) = digits.strip_prefix('S') {
            (Sign::Leading, rest)
        } else if let Some(rest) = digits.strip_suffix('S') {
            (Sign::Trailing, rest)
        } else if let Some(rest) = digits.strip_suffix("MI") {
            (Sign::TrailingMinus, rest)
        } else {
            (Sign::Default, &*digits)
        };
        let (whole, fraction) =
            digits.split_once('.').map_or((digits, None), |it| (it.0, Some(it.1)));
        let is_digits = |part: &str| !part.is_empty() && part.trim_matches(['9', '0']).is_empty();
        if text.len() > MAX_TEMPLATE_BYTES
            || !whole.split(',').all(is_digits)
            || !fraction.is_none_or(is_digits)
        {
            return Err(refusal());
        }
        let (whole, fraction) = (whole.into(), fraction.map(String::from));
        Ok(Template { is_compact: after_prefix.is_some(), before, sign, whole, fraction, after })
    }

    fn scale(&self) -> usize {
        self.fraction.as_ref().map_or(0, String::len)
    }

    fn format(&self, number: &Numeric) -> Result<Value> {
        let rounded @ Numeric::Finite(..) = number.round(self.scale() as i64) else {
            return Err(Error::unsupported("to_char of a number that is not finite"));
        };
        let text = rounded.to_string();
        let unsigned = text.trim_start_matches('-');
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let width = self.whole.replace(',', "").len();
        let fits = whole.len() <= width;
        let mut whole = if fits { whole.to_string() } else { "#".repeat(width) };
        let mut fraction = if fits { fraction.to_string() } else { "#".repeat(fraction.len()) };
        if self.is_compact
            && let Some(pattern) = &self.fraction
        {
            let required = pattern.rfind('0').map_or(0, |it| it + 1);
            fraction.truncate(fraction.trim_end_matches('0').len().max(required));
        }
        if whole == "0" && !fraction.is_empty() {
            whole.clear();
        }
        let (padding, digits) = self.fill_whole(&whole);
        let space = if self.is_compact { "" } else { " " };
        let or_minus = |positive| if rounded.sign() < 0 { "-" } else { positive };
        let (leading, trailing) = match self.sign {
            Sign::Default => (or_minus(space), ""),
            Sign::Leading => (or_minus("+"), ""),
            Sign::Trailing => ("", or_minus("+")),
            Sign::TrailingMinus => ("", or_minus(space)),
        };
        let point = if self.fraction.is_some() { "." } else { "" };
        let padding = space.repeat(padding);
        Ok([self.before, &padding, leading, &digits, point, &fraction, trailing, self.after]
            .concat()
            .into())
    }

    /// Puts digits in the places before the point. Returns the number of places that stay empty.
    fn fill_whole(&self, digits: &str) -> (usize, String) {
        let mut missing = self.whole.replace(',', "").len() - digits.len();
        let mut digits = digits.chars();
        let mut text = String::new();
        for place in self.whole.chars() {
            match place {
                ',' if text.is_empty() => {}
                ',' => text.push(place),
                _ if missing == 0 => text.extend(digits.next()),
                _ => {
                    missing -= 1;
                    if place == '0' || !text.is_empty() {
                        text.push('0');
                    }
                }
            }
        }
        (self.whole.len() - text.len(), text)
    }

    /// Reads a number. PostgreSQL drops the characters that do not fit, and here they are refused.
    fn read(&self, text: &str) -> Result<Value> {
        let refusal = || Error::unsupported(format!("the text \"{text}\" for this template"));
        let text = text.strip_prefix(self.before).ok_or_else(refusal)?;
        let text = text.strip_suffix(self.after).unwrap_or(text);
        let (sign, unsigned) = match self.sign {
            Sign::Default | Sign::Leading if text.starts_with(['+', '-']) => text.split_at(1),
            Sign::Trailing if let Some(rest) = text.strip_suffix('-') => ("-", rest),
            _ => ("", text),
        };
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let is_digits = |part: &str| part.bytes().all(|it| it.is_ascii_digit());
        let digits = whole.replace(',', "");
        // After FM, PostgreSQL reads a comma as the place of a digit.
        let is_aligned = whole.replace(char::is_numeric, "9") == self.whole.replace('0', "9")
            && !(self.is_compact && whole.contains(','));
        let is_plain = is_digits(whole) && whole.len() <= self.whole.replace(',', "").len();
        let fits = is_aligned || is_plain && self.sign != Sign::Trailing;
        if !fits || !is_digits(&digits) || !is_digits(fraction) || fraction.len() > self.scale() {
            return Err(refusal());
        }
        match Numeric::parse(&format!("{sign}{digits}.{fraction}")) {
            Some(number) => Ok(number?.into()),
            None => fail!(INVALID_TEXT, "invalid input syntax for type {}", Type::Numeric),
        }
    }
}
