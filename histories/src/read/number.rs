//! Numbers of EDN and JSON, each with one spelling.
//!
//! As in Clojure, numbers are equal if their value and their category are: integers of any size and
//! ratios, floats, or decimals. So `1N`, `0x1` and `2/2` equal `1`, but `1.0` and `1M` do not.

use super::value::Value;

/// Returns the number that a token stands for, if it begins like one. A spelling that is not known
/// equals only itself.
pub(super) fn parse(token: &str) -> Option<Value> {
    if let Ok(number) = token.parse() {
        return Some(Value::Int(number));
    }
    let digits = token.strip_prefix(['-', '+']).unwrap_or(token);
    if !digits.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let spellings = [integer, ratio, decimal, float];
    let usual = spellings.iter().find_map(|spell| spell(digits));
    let usual = usual.as_deref().unwrap_or(digits);
    let is_negative = token.starts_with('-') && !matches!(usual, "0" | "0.0" | "0M");
    let signed = format!("{}{usual}", if is_negative { "-" } else { "" });
    Some(signed.parse().map_or_else(|_| Value::Number(signed.into()), Value::Int))
}

fn integer(digits: &str) -> Option<String> {
    let digits = digits.strip_suffix('N').unwrap_or(digits);
    if let Some(hexadecimal) = digits.strip_prefix("0x").or(digits.strip_prefix("0X")) {
        return u128::from_str_radix(hexadecimal, 16).ok().map(|number| number.to_string());
    }
    let zeros = digits.len() - digits.trim_start_matches('0').len();
    is_digits(digits).then(|| digits[zeros.min(digits.len() - 1)..].to_owned())
}

fn ratio(digits: &str) -> Option<String> {
    let (above, below) = digits.split_once('/')?;
    let (above, below): (u128, u128) = (above.parse().ok()?, below.parse().ok()?);
    let (mut divisor, mut rest) = (below, above.checked_rem(below)?);
    while rest != 0 {
        (divisor, rest) = (rest, divisor % rest);
    }
    Some(match below / divisor {
        1 => (above / divisor).to_string(),
        below => format!("{}/{below}", above / divisor),
    })
}

fn decimal(digits: &str) -> Option<String> {
    let digits = digits.strip_suffix('M')?;
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    let whole = integer(whole).filter(|_| is_digits(fraction))?;
    Some(match fraction.trim_end_matches('0') {
        "" => format!("{whole}M"),
        fraction => format!("{whole}.{fraction}M"),
    })
}

fn float(digits: &str) -> Option<String> {
    let number = digits.parse::<f64>().ok().filter(|number| number.is_finite())?;
    Some(format!("{number:?}"))
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
