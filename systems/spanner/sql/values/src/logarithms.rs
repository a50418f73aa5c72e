//! Logarithms, exponentials and fractional powers of a `numeric`.
//!
//! A result has the scale that PostgreSQL chooses from an estimate of its size. Its digits come
//! from series over integers that stand for binary fractions.

use std::f64::consts::{LN_10, LOG10_E};

use num_bigint::BigInt;

use crate::numeric::{MAX_RESULT_SCALE, MIN_DIGITS, overflow, ten};
use crate::{Error, Numeric, Result, fail};

/// PostgreSQL computes no exponential of a larger number.
const MAX_EXPONENT: f64 = 6000.0;
/// The most digits of an intermediate value. A logarithm then has about 6,000 terms.
const MAX_DIGITS: i64 = 6000;
/// These further bits absorb the errors of all steps.
const GUARD_BITS: u64 = 128;

impl Numeric {
    /// Returns e to this power.
    pub(crate) fn exp(&self) -> Result<Numeric> {
        let estimate = self.to_float();
        match self {
            Numeric::Infinite(true) => Ok(Numeric::new(0, 0)),
            Numeric::Infinite(false) | Numeric::NaN => Ok(self.clone()),
            _ if estimate >= MAX_EXPONENT => Err(overflow()),
            _ if estimate <= -MAX_EXPONENT => Ok(Numeric::new(0, MAX_RESULT_SCALE)),
            _ => {
                let weight = (estimate * LOG10_E) as i64;
                let scale = result_scale(weight, &[self]);
                let fixed = Fixed::with_digits(scale + weight.max(0))?;
                Ok(fixed.rounded(fixed.exp(fixed.of(self)), scale))
            }
        }
    }

    /// Returns the natural logarithm.
    pub(crate) fn ln(&self) -> Result<Numeric> {
        self.check_positive()?;
        let Numeric::Finite(..) = self else { return Ok(self.clone()) };
        let scale = result_scale(self.logarithm_weight(), &[self]);
        let fixed = Fixed::with_digits(scale)?;
        Ok(fixed.rounded(fixed.ln(self), scale))
    }

    /// Returns the logarithm to a base.
    pub(crate) fn log(&self, base: &Numeric) -> Result<Numeric> {
        if matches!(self, Numeric::NaN) || matches!(base, Numeric::NaN) {
            return Ok(Numeric::NaN);
        }
        base.check_positive()?;
        self.check_positive()?;
        match (self, base) {
            (Numeric::Infinite(_), Numeric::Infinite(_)) => return Ok(Numeric::NaN),
            (Numeric::Infinite(_), _) => return Ok(self.clone()),
            (_, Numeric::Infinite(_)) => return Ok(Numeric::new(0, 0)),
            _ => {}
        }
        let base_weight = base.logarithm_weight();
        let scale = result_scale(self.logarithm_weight() - base_weight, &[self, base]);
        let fixed = Fixed::with_digits(scale + 2 * base_weight.abs())?;
        let quotient = (fixed.ln(self) << fixed.bits).checked_div(&fixed.ln(base));
        let Some(quotient) = quotient else { fail!(DIVISION_BY_ZERO, "division by zero") };
        Ok(fixed.rounded(quotient, scale))
    }

    /// Raises it to a power that is not a small integer.
    pub(crate) fn real_power(&self, exponent: &Numeric) -> Result<Numeric> {
        if self.sign() == 0 && exponent.sign() < 0 {
            fail!(POWER, "zero raised to a negative power is undefined");
        } else if self.sign() < 0 && exponent.trim().scale() > 0 {
            fail!(POWER, "a negative number raised to a non-integer power yields a complex result");
        }
        let is_finite = |it: &Numeric| matches!(it, Numeric::Finite(..));
        if !is_finite(self) || !is_finite(exponent) || self.sign() < 0 {
            return Err(Error::unsupported("this power of a numeric"));
        } else if self.sign() == 0 {
            return Ok(Numeric::new(0, MIN_DIGITS));
        }
        let whole_digits = 4 * (exponent.groups().0 + 1).max(0);
        let logarithm = |fixed: &Fixed| (fixed.ln(self) * fixed.of(exponent)) >> fixed.bits;
        // PostgreSQL estimates with eight digits, which decides the scale near a power of ten.
        let rough_scale = (8 - self.logarithm_weight()).max(0);
        let rough = Fixed::with_digits(rough_scale)?;
        let product = rough.rounded(rough.ln(self), rough_scale).exact_product(exponent);
        let estimate = product.round(rough_scale).to_float();
        if estimate >= MAX_EXPONENT {
            return Err(overflow());
        } else if estimate <= -MAX_EXPONENT {
            return Ok(Numeric::new(0, MAX_RESULT_SCALE));
        }
        let weight = (estimate * LOG10_E) as i64;
        let scale = result_scale(weight, &[self, exponent]);
        let fixed = Fixed::with_digits(scale + weight.max(0) + whole_digits)?;
        Ok(fixed.rounded(fixed.exp(logarithm(&fixed)), scale))
    }

    fn check_positive(&self) -> Result<()> {
        match self.sign() {
            0 => fail!(LOGARITHM, "cannot take logarithm of zero"),
            ..0 => fail!(LOGARITHM, "cannot take logarithm of a negative number"),
            _ => Ok(()),
        }
    }

    /// Estimates the power of ten of the first digit of the natural logarithm.
    fn logarithm_weight(&self) -> i64 {
        if self.compare(&Numeric::new(9, 1)).is_ge() && self.compare(&Numeric::new(11, 1)).is_le() {
            let (weight, groups) = self.exact_sum(&Numeric::new(-1, 0)).groups();
            return groups.first().map_or(0, |first| 4 * weight + i64::from(first.ilog10()));
        }
        let (weight, groups) = self.groups();
        let leading = f64::from(groups[0]) + f64::from(groups.get(1).copied().unwrap_or(0)) / 1e4;
        (leading.ln() + 4.0 * weight as f64 * LN_10).abs().log10() as i64
    }
}

/// Arithmetic on integers of which the last bits are a fraction.
struct Fixed {
    bits: u64,
}

impl Fixed {
    fn with_digits(digits: i64) -> Result<Fixed> {
        if digits > MAX_DIGITS {
            return Err(Error::unsupported("so precise a logarithm or power"));
        }
        Ok(Fixed { bits: digits as u64 * 10 / 3 + GUARD_BITS })
    }

    fn one(&self) -> BigInt {
        BigInt::from(1) << self.bits
    }

    fn of(&self, number: &Numeric) -> BigInt {
        let Numeric::Finite(digits, scale) = number else { return BigInt::ZERO };
        (digits << self.bits) / ten(*scale)
    }

    fn rounded(&self, number: BigInt, scale: i64) -> Numeric {
        Numeric::Finite((number * ten(scale) + (self.one() >> 1)) >> self.bits, scale)
    }

    /// Returns the logarithm of a positive number, as that of a power of two and of the rest.
    fn ln(&self, number: &Numeric) -> BigInt {
        let Numeric::Finite(digits, scale) = number else { return BigInt::ZERO };
        let divisor = ten(*scale);
        let twos = digits.bits() as i64 - divisor.bits() as i64;
        let rest = (digits << (self.bits + (-twos).max(0) as u64)) / (divisor << twos.max(0));
        self.ln_near_one(rest) + self.ln_near_one(self.one() << 1) * twos
    }

    /// Sums the series of 2 atanh((x - 1) / (x + 1)), for x from 1/2 to 2.
    fn ln_near_one(&self, x: BigInt) -> BigInt {
        let mut power = ((&x - self.one()) << self.bits) / (x + self.one());
        let square = (&power * &power) >> self.bits;
        let mut sum = BigInt::ZERO;
        let mut divisor = 1u32;
        while power.bits() > 1 {
            sum += &power / divisor;
            power = (power * &square) >> self.bits;
            divisor += 2;
        }
        sum << 1
    }

    /// Sums the series for a small part of x, and then squares the result.
    fn exp(&self, x: BigInt) -> BigInt {
        const HALVINGS: u64 = 24;
        let mut term = self.one();
        let mut sum = BigInt::ZERO;
        let mut divisor = 1u32;
        while term.bits() > 1 {
            sum += &term;
            term = ((term * &x) >> (self.bits + HALVINGS)) / divisor;
            divisor += 1;
        }
        (0..HALVINGS).fold(sum, |root, _| (&root * &root) >> self.bits)
    }
}

/// Returns the scale of a result whose first digit has about this power of ten.
fn result_scale(weight: i64, arguments: &[&Numeric]) -> i64 {
    let scales = arguments.iter().map(|it| it.scale());
    scales.fold(MIN_DIGITS - weight, i64::max).min(MAX_RESULT_SCALE)
}
