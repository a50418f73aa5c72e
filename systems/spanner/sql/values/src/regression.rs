//! The statistics of pairs of numbers.

use crate::Result;
use crate::cast::checked_float;

/// A statistic of a dependent variable y and an independent one x.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the table below has their names in SQL")]
pub enum Regression {
    Count,
    AverageX,
    AverageY,
    SquaresX,
    SquaresY,
    Products,
    Slope,
    Intercept,
    Determination,
    Correlation,
    PopulationCovariance,
    SampleCovariance,
}

impl Regression {
    /// The names of those that return a float. The other one is `regr_count`.
    pub(crate) const OF_FLOATS: [(&str, Regression); 11] = [
        ("regr_avgx", Self::AverageX),
        ("regr_avgy", Self::AverageY),
        ("regr_sxx", Self::SquaresX),
        ("regr_syy", Self::SquaresY),
        ("regr_sxy", Self::Products),
        ("regr_slope", Self::Slope),
        ("regr_intercept", Self::Intercept),
        ("regr_r2", Self::Determination),
        ("corr", Self::Correlation),
        ("covar_pop", Self::PopulationCovariance),
        ("covar_samp", Self::SampleCovariance),
    ];
}

/// The sums of the pairs so far, and of the squares and products of their deviations.
#[derive(Clone, Default)]
pub(crate) struct Moments {
    count: f64,
    x: f64,
    y: f64,
    xx: f64,
    yy: f64,
    xy: f64,
}

impl Moments {
    /// Adds a pair by Youngs and Cramer's method, which rounds as PostgreSQL does.
    pub fn add(&mut self, y: f64, x: f64) -> Result<()> {
        let was_finite = [self.x, self.y, x, y].iter().all(|it| it.is_finite());
        self.count += 1.0;
        self.x += x;
        self.y += y;
        // The deviation of a first value is 0 if the value is finite, and otherwise NaN.
        let weight = 1.0 / (self.count * (self.count - 1.0)).max(1.0);
        let (dx, dy) = (x * self.count - self.x, y * self.count - self.y);
        self.xx += dx * dx * weight;
        self.yy += dy * dy * weight;
        self.xy += dx * dy * weight;
        for sum in [self.x, self.y, self.xx, self.yy, self.xy] {
            checked_float(sum, !was_finite, true)?;
        }
        Ok(())
    }

    /// Returns a statistic of at least one pair, if it is defined.
    pub fn get(&self, statistic: Regression) -> Option<f64> {
        use Regression::*;
        let Moments { count, x, y, xx, yy, xy } = *self;
        Some(match statistic {
            Count => count,
            AverageX => x / count,
            AverageY => y / count,
            SquaresX => xx,
            SquaresY => yy,
            Products => xy,
            PopulationCovariance => xy / count,
            SampleCovariance if count < 2.0 => return None,
            SampleCovariance => xy / (count - 1.0),
            _ if xx == 0.0 => return None,
            Slope => xy / xx,
            Intercept => (y - x * xy / xx) / count,
            Determination if yy == 0.0 => 1.0,
            Determination => xy * xy / (xx * yy),
            Correlation if yy == 0.0 => return None,
            Correlation => xy / (xx * yy).sqrt(),
        })
    }
}
