//! Runs as pictures: space-time diagrams (Lamport 1978), a page to explore them, recorded
//! histories, and charts of measurements beside formulas.
//!
//! Every function returns text; nothing reads or writes files. Pictures are SVG. Pages are single
//! HTML files that fetch nothing.

mod chart;
mod colours;
mod condense;
mod diagram;
mod gallery;
mod history;
mod history_arrows;
mod layout;
mod names;
mod notation;
mod options;
mod page;
mod shiviz;
mod template;
mod text;
mod timeline;

pub use chart::{Series, Shape, chart, small_chart};
pub use condense::without_internal;
pub use diagram::svg;
pub use gallery::{Figure, gallery, grid};
pub use history::{Bar, history, history_with_arrows};
pub use history_arrows::BarArrow;
pub use options::{Direction, Options, Palette, Spacing, Theme};
pub use page::{Extension, difference, extended_page, page, page_data};
pub use shiviz::shiviz;
pub use timeline::history_page;
