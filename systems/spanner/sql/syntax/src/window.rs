//! The definitions of windows.

use spanner_values::{Result, fail};

use crate::ast::{Expr, Frame, FrameBound, FrameEnd, FrameExclusion, FrameUnits, Window};
use crate::parser::Parser;

const UNITS: [(&str, FrameUnits); 3] =
    [("rows", FrameUnits::Rows), ("range", FrameUnits::Range), ("groups", FrameUnits::Groups)];

const EXCLUSIONS: [(&str, FrameExclusion); 4] = [
    ("exclude current row", FrameExclusion::Row),
    ("exclude group", FrameExclusion::Group),
    ("exclude ties", FrameExclusion::Ties),
    ("exclude no others", FrameExclusion::Nothing),
];

impl Parser<'_> {
    /// Parses what follows OVER.
    pub fn over(&mut self) -> Result<Window> {
        if self.is("(") {
            return self.enclosed(Self::window);
        }
        Ok(Window {
            partition: Vec::new(),
            order: Vec::new(),
            end: FrameEnd::Peers,
            base: Some(self.identifier()?),
            is_bare_name: true,
            frame: None,
        })
    }

    /// Parses one definition of a WINDOW clause.
    pub fn named_window(&mut self) -> Result<(String, Window)> {
        let name = self.identifier()?;
        self.expect("as")?;
        Ok((name, self.enclosed(Self::window)?))
    }

    fn window(&mut self) -> Result<Window> {
        let is_clause = self.is("partition") || UNITS.iter().any(|(word, _)| self.is(word));
        let base = if self.is_identifier() && !is_clause { Some(self.identifier()?) } else { None };
        let partition = self.after("partition by", Self::exprs)?.unwrap_or_default();
        let order = self.order_by()?;
        let frame = self.choose(&UNITS).map(|units| self.frame(units)).transpose()?;
        let end = match &frame {
            Some(Frame { bounds: [_, FrameBound::Last], .. }) => FrameEnd::Partition,
            Some(Frame { units: FrameUnits::Rows, .. }) => FrameEnd::Row,
            _ => FrameEnd::Peers,
        };
        Ok(Window { partition, order, end, base, is_bare_name: false, frame })
    }

    fn frame(&mut self, units: FrameUnits) -> Result<Frame<Expr>> {
        use FrameBound::{Current, First, Following, Last, Preceding};
        let has_end = self.eat("between");
        let start = self.frame_bound()?;
        let end =
            if has_end { self.expect("and").and_then(|()| self.frame_bound())? } else { Current };
        match (&start, &end) {
            (Last, _) => fail!(WINDOWING, "frame start cannot be UNBOUNDED FOLLOWING"),
            (_, First) => fail!(WINDOWING, "frame end cannot be UNBOUNDED PRECEDING"),
            (Current, Preceding(_)) | (Following(_), Preceding(_) | Current) => {
                fail!(WINDOWING, "a frame cannot end before the row from which it starts")
            }
            _ => {}
        }
        let exclusion = self.choose(&EXCLUSIONS).unwrap_or(FrameExclusion::Nothing);
        Ok(Frame { units, bounds: [start, end], exclusion })
    }

    fn frame_bound(&mut self) -> Result<FrameBound<Expr>> {
        if self.eat("unbounded preceding") {
            return Ok(FrameBound::First);
        } else if self.eat("unbounded following") {
            return Ok(FrameBound::Last);
        } else if self.eat("current row") {
            return Ok(FrameBound::Current);
        }
        let offset = self.expr()?;
        if self.eat("preceding") {
            return Ok(FrameBound::Preceding(offset));
        }
        self.expect("following").map(|()| FrameBound::Following(offset))
    }
}
