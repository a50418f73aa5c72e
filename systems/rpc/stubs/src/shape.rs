//! A type whose names and numbers are resolved, and the Rust that encodes and decodes it.

/// The largest fixed size that becomes an array of Rust. Larger ones would crowd the stack.
const MAX_INLINE: u32 = 256;

#[derive(Clone, Debug)]
pub enum Shape {
    Void,
    Scalar(&'static str),
    /// A struct, union or enum: its name in Rust, and its index among the definitions.
    Defined(String, usize),
    /// A typedef: its name in Rust, and its meaning.
    Alias(String, Box<Shape>),
    FixedOpaque(u32),
    Opaque(u32),
    String(u32),
    FixedArray(Box<Shape>, u32),
    Array(Box<Shape>, u32),
    Optional(Box<Shape>),
    /// A pointer to a linked list of such structs.
    List(Box<Shape>),
    /// A linked list whose first struct stands in place.
    NonemptyList(Box<Shape>),
    /// An arm of a union that contains the union itself.
    Boxed(Box<Shape>),
}

impl Shape {
    /// Returns the shape without its typedefs.
    pub fn plain(&self) -> &Shape {
        if let Shape::Alias(_, meaning) = self { meaning.plain() } else { self }
    }

    /// Returns the shape of the items, if there are any.
    pub fn item(&self) -> Option<&Shape> {
        match self.plain() {
            Shape::FixedArray(item, _) | Shape::Array(item, _) | Shape::Optional(item) => {
                Some(item)
            }
            Shape::List(item) | Shape::NonemptyList(item) | Shape::Boxed(item) => Some(item),
            _ => None,
        }
    }

    /// Returns the shape of the single values in all arrays, pointers and lists.
    pub fn innermost(&self) -> &Shape {
        self.item().map_or(self.plain(), Shape::innermost)
    }

    /// Returns whether a value holds its items in place, and not on the heap.
    pub fn is_inline(&self) -> bool {
        match self.plain() {
            Shape::Void | Shape::Scalar(_) | Shape::Defined(..) => true,
            Shape::FixedOpaque(size) => *size <= MAX_INLINE,
            Shape::FixedArray(item, size) => *size <= MAX_INLINE && item.is_inline(),
            _ => false,
        }
    }

    /// Returns the type in Rust. `path` leads to the module of the types.
    pub fn rust(&self, path: &str) -> String {
        match self {
            Shape::Void => "()".into(),
            Shape::Scalar(name) => (*name).into(),
            Shape::Defined(name, _) | Shape::Alias(name, _) => format!("{path}{name}"),
            Shape::FixedOpaque(size @ ..=MAX_INLINE) => format!("[u8; {size}]"),
            Shape::FixedOpaque(_) | Shape::Opaque(_) => "::xdr::Bytes".into(),
            Shape::String(_) => "::xdr::Text".into(),
            Shape::FixedArray(item, size) if self.is_inline() => {
                format!("[{}; {size}]", item.rust(path))
            }
            Shape::FixedArray(item, _) | Shape::Array(item, _) => {
                format!("::xdr::Vec<{}>", item.rust(path))
            }
            Shape::List(item) | Shape::NonemptyList(item) => {
                format!("::xdr::Vec<{}>", item.rust(path))
            }
            Shape::Optional(item) => format!("Option<::xdr::Box<{}>>", item.rust(path)),
            Shape::Boxed(item) => format!("::xdr::Box<{}>", item.rust(path)),
        }
    }

    /// Returns an expression that appends the value in `place` to `output`.
    pub fn encode(&self, place: &str) -> String {
        let each = |item: &Shape| format!("|item, output| {}", item.encode("(*item)"));
        match self {
            Shape::Alias(_, meaning) => meaning.encode(place),
            Shape::Scalar("f32" | "f64") => {
                format!("::xdr::Xdr::encode(&{place}.to_bits(), output)")
            }
            Shape::Void | Shape::Scalar(_) | Shape::Defined(..) => {
                format!("::xdr::Xdr::encode(&{place}, output)")
            }
            Shape::FixedOpaque(..=MAX_INLINE) => format!("output.fixed(&{place})"),
            Shape::FixedOpaque(size) => format!("output.fixed_bytes(&{place}, {size})"),
            Shape::Opaque(limit) => format!("output.opaque(&{place}, {limit})"),
            Shape::String(limit) => format!("output.opaque(&{place}.0, {limit})"),
            Shape::FixedArray(item, size) => {
                format!("output.fixed_array(&{place}, {size}, {})", each(item))
            }
            Shape::Array(item, limit) => format!("output.array(&{place}, {limit}, {})", each(item)),
            Shape::Optional(item) => format!("output.optional({place}.as_deref(), {})", each(item)),
            Shape::List(_) => format!("output.list(&{place})"),
            Shape::NonemptyList(_) => format!("output.nonempty_list(&{place})"),
            Shape::Boxed(item) => {
                format!("output.nested(|output| {})", item.encode(&format!("(*{place})")))
            }
        }
    }

    /// Returns an expression that reads a value from `input`, as a `Result`.
    pub fn decode(&self) -> String {
        match self {
            Shape::Alias(_, meaning) => meaning.decode(),
            Shape::Scalar(float @ ("f32" | "f64")) => {
                format!("input.value().map({float}::from_bits)")
            }
            Shape::Void | Shape::Scalar(_) | Shape::Defined(..) => "input.value()".into(),
            Shape::FixedOpaque(..=MAX_INLINE) => "input.fixed()".into(),
            Shape::FixedOpaque(size) => format!("input.fixed_bytes({size})"),
            Shape::Opaque(limit) => format!("input.opaque({limit})"),
            Shape::String(limit) => format!("input.opaque({limit}).map(::xdr::Text)"),
            Shape::FixedArray(item, _) if self.is_inline() => {
                format!("input.fixed_array(|input| {})", item.decode())
            }
            Shape::FixedArray(item, size) => {
                format!("input.items({size}, |input| {})", item.decode())
            }
            Shape::Array(item, limit) => format!("input.array({limit}, |input| {})", item.decode()),
            Shape::Optional(item) => format!("input.optional(|input| {})", item.decode()),
            Shape::List(_) => "input.list()".into(),
            Shape::NonemptyList(_) => "input.nonempty_list()".into(),
            Shape::Boxed(item) => {
                format!("input.nested(|input| {}).map(::xdr::Box::new)", item.decode())
            }
        }
    }
}
