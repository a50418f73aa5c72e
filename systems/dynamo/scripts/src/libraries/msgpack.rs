//! The library `cmsgpack`. Like Redis', it knows neither MessagePack's binary type nor extensions.
//!
//! It uses no library, because scripts see Redis' errors and offsets, and each value costs steps.

use mlua::{Error, LuaString, MultiValue, Result, Table, Value};

use crate::call::{Call, Library};
use crate::meter::{Meter, VALUE_STEPS};

/// The depth at which `pack` writes nil for a table, so that a cycle ends.
const PACKED_DEPTH: usize = 16;

/// The deepest nesting that `unpack` reads.
const MAX_DEPTH: usize = 1_000;

/// The most values that a function of Lua returns.
const MAX_RESULTS: usize = 8_000;

// The first bytes of values. A short form has its number or length in the lowest bits.
const SHORT_MAP: u8 = 0x80;
const SHORT_ARRAY: u8 = 0x90;
const SHORT_STRING: u8 = 0xa0;
const NIL: u8 = 0xc0;
const FALSE: u8 = 0xc2;
const TRUE: u8 = 0xc3;
const FLOAT_32: u8 = 0xca;
const FLOAT_64: u8 = 0xcb;
const UNSIGNED_8: u8 = 0xcc;
const UNSIGNED_64: u8 = 0xcf;
const SIGNED_8: u8 = 0xd0;
const SIGNED_64: u8 = 0xd3;
const STRING_8: u8 = 0xd9;
const STRING_32: u8 = 0xdb;
const ARRAY_16: u8 = 0xdc;
const ARRAY_32: u8 = 0xdd;
const MAP_16: u8 = 0xde;
const MAP_32: u8 = 0xdf;
const SHORT_NEGATIVE: u8 = 0xe0;

struct Packer<'a> {
    meter: &'a Meter,
    bytes: Vec<u8>,
}

struct Unpacker<'a> {
    call: &'a Call<'a>,
    rest: &'a [u8],
}

/// What the first bytes of a value say.
enum Head {
    Scalar(Value),
    Array(u64),
    Map(u64),
}

pub fn define(library: &Library<'_>) -> Result<()> {
    library.table.raw_set("_NAME", "cmsgpack")?;
    library.table.raw_set("_VERSION", "lua-cmsgpack 0.4.0")?;
    library.define("pack", pack)?;
    library.define("unpack", |call| unpack(call, 0, 0))?;
    library.define("unpack_one", |call| unpack(call, 1, call.integer_or(2, 0)?))?;
    library.define("unpack_limit", |call| unpack(call, call.integer(2)?, call.integer_or(3, 0)?))
}

fn pack(call: &Call<'_>) -> Result<LuaString> {
    if call.count() == 0 {
        return Err(call.bad_argument(0, "MessagePack pack needs input."));
    }
    let mut packer = Packer { meter: call.meter, bytes: Vec::new() };
    call.arguments.iter().try_for_each(|value| packer.value(value, 0))?;
    call.string(&packer.bytes)
}

/// Returns all values. With a limit or an offset, the next offset comes first: -1 at the end.
fn unpack(call: &Call<'_>, limit: i64, offset: i64) -> Result<MultiValue> {
    let bytes = call.bytes(1)?;
    let length = bytes.len();
    if limit < 0 || offset < 0 {
        let why =
            format!("Invalid request to unpack with offset of {offset} and limit of {limit}.");
        return Err(Error::runtime(why));
    }
    let Some(rest) = bytes.get(offset as usize..) else {
        let why = format!("Start offset {offset} greater than input length {length}.");
        return Err(Error::runtime(why));
    };
    let reads_all = limit == 0 && offset == 0;
    let mut unpacker = Unpacker { call, rest };
    let mut values = MultiValue::new();
    while !unpacker.rest.is_empty() && (reads_all || values.len() < limit as usize) {
        if values.len() == MAX_RESULTS {
            return Err(Error::runtime("too many return values at once; use unpack_limit"));
        }
        values.push_back(unpacker.value(0)?);
    }
    if !reads_all {
        let left = unpacker.rest.len();
        values.push_front(Value::Integer(if left == 0 { -1 } else { (length - left) as i64 }));
    }
    Ok(values)
}

impl Packer<'_> {
    fn value(&mut self, value: &Value, depth: usize) -> Result<()> {
        match value {
            Value::Boolean(is_true) => self.head(if *is_true { TRUE } else { FALSE }, 0, 0),
            Value::Integer(integer) => self.integer(*integer),
            Value::Number(number) if *number == 0.0 => self.integer(0),
            Value::Number(number) if f64::from(*number as f32) == *number => {
                self.head(FLOAT_32, (*number as f32).to_bits().into(), 4)
            }
            Value::Number(number) => self.head(FLOAT_64, number.to_bits(), 8),
            Value::String(string) => {
                let bytes = string.as_bytes();
                match bytes.len() as u64 {
                    length @ ..32 => self.head(SHORT_STRING | length as u8, 0, 0)?,
                    length => self.unsigned(STRING_8, 1, length)?,
                }
                self.meter.append(&mut self.bytes, &bytes)
            }
            Value::Table(table) if depth < PACKED_DEPTH => self.table(table, depth + 1),
            _ => self.head(NIL, 0, 0),
        }
    }

    /// Writes an array if the keys are 1, 2, 3 and so on, or else a map.
    fn table(&mut self, table: &Table, depth: usize) -> Result<()> {
        let mut count = 0;
        let mut largest = 0;
        table.for_each(|key: Value, _: Value| {
            count += 1;
            let index = if let Value::Integer(index @ 1..) = key { index as u64 } else { u64::MAX };
            largest = largest.max(index);
            self.meter.spend(VALUE_STEPS)
        })?;
        let is_array = largest == count;
        let (short, long) = if is_array { (SHORT_ARRAY, ARRAY_16) } else { (SHORT_MAP, MAP_16) };
        match count {
            ..16 => self.head(short | count as u8, 0, 0)?,
            _ => self.unsigned(long, 2, count)?,
        }
        if is_array {
            return (1..=count).try_for_each(|index| self.value(&table.raw_get(index)?, depth));
        }
        table.for_each(|key: Value, value: Value| {
            self.value(&key, depth)?;
            self.value(&value, depth)
        })
    }

    fn integer(&mut self, integer: i64) -> Result<()> {
        let bits = integer as u64;
        match integer {
            -32..128 => self.head(integer as u8, 0, 0),
            128.. => self.unsigned(UNSIGNED_8, 1, bits),
            -0x80.. => self.head(SIGNED_8, bits, 1),
            -0x8000.. => self.head(SIGNED_8 + 1, bits, 2),
            -0x8000_0000.. => self.head(SIGNED_8 + 2, bits, 4),
            _ => self.head(SIGNED_64, bits, 8),
        }
    }

    /// Writes a number in the narrowest form that holds it. Each next form is twice as wide.
    fn unsigned(&mut self, mut form: u8, mut width: usize, number: u64) -> Result<()> {
        while width < size_of::<u64>() && number >> (8 * width) != 0 {
            form += 1;
            width *= 2;
        }
        self.head(form, number, width)
    }

    /// Writes a first byte, and the lowest bytes of a number.
    fn head(&mut self, form: u8, number: u64, width: usize) -> Result<()> {
        self.bytes.push(form);
        self.meter.append(&mut self.bytes, &number.to_be_bytes()[size_of::<u64>() - width..])
    }
}

impl<'a> Unpacker<'a> {
    fn value(&mut self, depth: usize) -> Result<Value> {
        let (count, is_map) = match self.head()? {
            Head::Scalar(value) => return Ok(value),
            Head::Array(count) => (count, false),
            Head::Map(count) => (count, true),
        };
        if depth == MAX_DEPTH {
            return Err(Error::runtime("Too many nested data structures in input."));
        }
        let table = self.call.lua.create_table()?;
        for index in 1..=count {
            let key = if is_map { self.value(depth + 1)? } else { Value::Integer(index as i64) };
            let value = self.value(depth + 1)?;
            match key {
                Value::Nil => return Err(Error::runtime("table index is nil")),
                Value::Number(it) if it.is_nan() => {
                    return Err(Error::runtime("table index is NaN"));
                }
                key => table.raw_set(key, value)?,
            }
        }
        Ok(Value::Table(table))
    }

    // It stays out of the frames of the recursion.
    #[inline(never)]
    fn head(&mut self) -> Result<Head> {
        self.call.meter.spend(VALUE_STEPS)?;
        let form = self.take(1)?[0];
        Ok(Head::Scalar(match form {
            ..SHORT_MAP | SHORT_NEGATIVE.. => Value::Integer((form as i8).into()),
            SHORT_MAP..SHORT_ARRAY => return Ok(Head::Map((form - SHORT_MAP).into())),
            SHORT_ARRAY..SHORT_STRING => return Ok(Head::Array((form - SHORT_ARRAY).into())),
            SHORT_STRING..NIL => self.string((form - SHORT_STRING).into())?,
            NIL => Value::Nil,
            FALSE | TRUE => Value::Boolean(form == TRUE),
            FLOAT_32 => Value::Number(f32::from_bits(self.number(4)? as u32).into()),
            FLOAT_64 => Value::Number(f64::from_bits(self.number(8)?)),
            // Redis takes the largest numbers for negative ones.
            UNSIGNED_8..=UNSIGNED_64 => {
                Value::Integer(self.number(1 << (form - UNSIGNED_8))? as i64)
            }
            SIGNED_8..=SIGNED_64 => {
                let width = 1 << (form - SIGNED_8);
                let unused = u64::BITS as usize - 8 * width;
                Value::Integer((self.number(width)? << unused) as i64 >> unused)
            }
            STRING_8..=STRING_32 => {
                let length = self.number(1 << (form - STRING_8))?;
                self.string(length as usize)?
            }
            ARRAY_16 | ARRAY_32 => return self.number(2 << (form - ARRAY_16)).map(Head::Array),
            MAP_16 | MAP_32 => return self.number(2 << (form - MAP_16)).map(Head::Map),
            _ => return Err(Error::runtime("Bad data format in input.")),
        }))
    }

    fn string(&mut self, length: usize) -> Result<Value> {
        let bytes = self.take(length)?;
        self.call.string(bytes).map(Value::String)
    }

    fn number(&mut self, width: usize) -> Result<u64> {
        Ok(self.take(width)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        self.rest.split_off(..length).ok_or_else(|| Error::runtime("Missing bytes in input."))
    }
}
