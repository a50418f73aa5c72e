//! Numbered arrows between the bars of a history.

use crate::text::length;

/// How far a curve's control point is from the straight line, and its number.
const BEND: f64 = 26.0;
const NUMBER_OFFSET: f64 = 21.0;

/// The length of an arrowhead, and half of its width.
const HEAD: f64 = 9.0;
const HALF_HEAD: f64 = 3.5;

/// An arrow from one bar to another, each named by its index.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct BarArrow {
    /// The bar at which it begins.
    pub from: usize,
    /// The bar at which it points.
    pub to: usize,
    /// Its explanation, which stands below the history.
    pub text: String,
}

impl BarArrow {
    /// Returns an arrow.
    pub fn new(from: usize, to: usize, text: String) -> BarArrow {
        BarArrow { from, to, text }
    }
}

/// The outline of a bar.
#[derive(Clone, Copy)]
pub(crate) struct Outline {
    pub left: f64,
    pub right: f64,
    pub top: f64,
    pub bottom: f64,
}

#[derive(Clone, Copy)]
struct Point {
    x: f64,
    y: f64,
}

/// Draws an arrow. It bends to its left, so two opposite ones do not meet.
pub(crate) fn draw_arrow(number: usize, from: Outline, to: Outline) -> String {
    let (from_y, to_y) = if from.top < to.top {
        (from.bottom, to.top)
    } else if from.top > to.top {
        (from.top, to.bottom)
    } else if from.left < to.left {
        (from.top, to.top)
    } else {
        (from.bottom, to.bottom)
    };
    let start = Point { x: from.left + 0.6 * (from.right - from.left), y: from_y };
    let end = Point { x: to.left + 0.4 * (to.right - to.left), y: to_y };
    let middle = Point { x: start.x.midpoint(end.x), y: start.y.midpoint(end.y) };
    let left = start.direction_to(end).turned_left();
    let control = middle.moved(left, BEND);
    let back = end.direction_to(control);
    let base = end.moved(back, HEAD);
    let [one, other] = [HALF_HEAD, -HALF_HEAD].map(|it| base.moved(back.turned_left(), it).text());
    let label = middle.moved(left, NUMBER_OFFSET);
    format!(
        "<path class=\"constraint\" d=\"M{}Q{} {}\"/><path class=\"tip\" d=\"M{}L{one}L{other}Z\"/>\
         <text class=\"bold small\" text-anchor=\"middle\" x=\"{}\" y=\"{}\">{number}</text>\n",
        start.text(),
        control.text(),
        base.text(),
        end.text(),
        length(label.x),
        length(label.y + 4.0),
    )
}

impl Point {
    /// Returns a vector of length 1.
    fn direction_to(self, other: Point) -> Point {
        let distance = (other.x - self.x).hypot(other.y - self.y).max(f64::EPSILON);
        Point { x: (other.x - self.x) / distance, y: (other.y - self.y) / distance }
    }

    fn turned_left(self) -> Point {
        Point { x: self.y, y: -self.x }
    }

    fn moved(self, direction: Point, distance: f64) -> Point {
        Point { x: self.x + distance * direction.x, y: self.y + distance * direction.y }
    }

    fn text(self) -> String {
        format!("{} {}", length(self.x), length(self.y))
    }
}
