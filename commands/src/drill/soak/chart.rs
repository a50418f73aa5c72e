//! The charts of a soak.

use super::samples::Sample;

/// Returns a page with a chart for each quantity.
#[cfg(feature = "lab")]
pub fn page(system: &str, samples: &[Sample]) -> Result<String, String> {
    use draw::{Options, Series, Shape};

    use super::samples::{Quantity, points, series};

    let chart = |quantity: Quantity| {
        let line = |(group, name): (usize, &str)| {
            let points = points(samples, quantity, name);
            Series { name: name.into(), shape: Shape::Line, group, points }
        };
        let lines = Vec::from_iter(series(samples, quantity).into_iter().enumerate().map(line));
        let note = match quantity {
            Quantity::Memory | Quantity::Descriptors => "n1 and n2 restart, and n0 never does.",
            Quantity::Disk => "The live data has about 2 MB.",
            Quantity::Latency => "Each minute ends with a fault. Failed requests are left out.",
        };
        let picture = draw::chart(quantity.name(), "minutes", "", &lines, &Options::default());
        (note.to_string(), picture)
    };
    let title = format!("A soak of {system}");
    Ok(draw::gallery(&title, &Quantity::ALL.map(chart), &Options::default()))
}

#[cfg(not(feature = "lab"))]
pub fn page(_: &str, _: &[Sample]) -> Result<String, String> {
    Err("--soak-chart needs a program that was built with --features lab".into())
}
