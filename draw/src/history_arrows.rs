//! Numbered arrows between the bars of a history.

use crate::text::length;

/// The distance of an arc's control point from the straight line.
const BEND: f64 = 24.0;

/// The place of a number along its arrow, and its distance from it. Arrows often cross halfway.
const NUMBER_SHARE: f64 = 0.25;
const NUMBER_OFFSET: f64 = 9.0;

/// The length of an arrowhead, and half of its width.
const HEAD: f64 = 9.0;
const HALF_HEAD: f64 = 3.5;

/// An arrow from one bar to another, each named by its index.
#[derive(Clone, PartialEq, Eq, Debug)]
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

/// Draws an arrow: a line between two rows, or an arc within one.
pub(crate) fn draw_arrow(number: usize, from: Outline, to: Outline) -> String {
    // Two opposite arrows must not cover each other.
    let (from_x, to_x) = (from.x_at(0.6), to.x_at(0.4));
    let point = |x, y| Point { x, y };
    let (start, end, bend) = if from.top < to.top {
        (point(from_x, from.bottom), point(to_x, to.top), 0.0)
    } else if from.top > to.top {
        (point(from_x, from.top), point(to_x, to.bottom), 0.0)
    } else if from.left < to.left {
        (point(from.right, from.top), point(to.left, to.top), BEND)
    } else {
        (point(from.left, from.bottom), point(to.right, to.bottom), BEND)
    };
    let left = start.direction_to(end).turned_left();
    let control = start.towards(end, 0.5).moved(left, bend);
    let back = end.direction_to(control);
    let base = end.moved(back, HEAD);
    let [one, other] = [HALF_HEAD, -HALF_HEAD].map(|it| base.moved(back.turned_left(), it).text());
    let label = start.towards(end, NUMBER_SHARE).moved(left, NUMBER_OFFSET + bend / 3.0);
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

impl Outline {
    fn x_at(self, share: f64) -> f64 {
        self.left + share * (self.right - self.left)
    }
}

impl Point {
    fn towards(self, other: Point, share: f64) -> Point {
        self.moved(Point { x: other.x - self.x, y: other.y - self.y }, share)
    }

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
