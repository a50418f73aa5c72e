//! The binary format of values in PostgreSQL's protocol.

use crate::calendar::{self, DAY};
use crate::network::Inet;
use crate::zoned_time::ZonedTime;
use crate::{
    Columns, Environment, Error, Interval, Numeric, Result, Type, TypeOid, Value, bits, error,
    range, search,
};

/// The binary format of a `jsonb` or a `jsonpath` is this byte and then the text.
const JSONB_VERSION: u8 = 1;

/// The offset of the elements' type in an array. Its length and two words come before that.
const ELEMENT_OFFSET: usize = 12;

impl Type {
    /// Names a domain as the type of the elements in a binary array from [`Self::write_field`].
    pub fn name_elements(field: &mut [u8], oid: u32) {
        // NULL has only a length.
        if let Some(word) = field.get_mut(ELEMENT_OFFSET..ELEMENT_OFFSET + size_of::<u32>()) {
            word.copy_from_slice(&oid.to_be_bytes());
        }
    }

    /// Checks that bytes are UTF-8 without a zero byte.
    pub fn decode_utf8(bytes: &[u8]) -> Result<&str> {
        let bad = match str::from_utf8(bytes) {
            Ok(text) if !bytes.contains(&0) => return Ok(text),
            Ok(_) => 0,
            Err(error) => bytes[error.valid_up_to()],
        };
        Err(error!(ENCODING, "invalid byte sequence for encoding \"UTF8\": 0x{bad:02x}"))
    }

    /// Decodes a value, as the type's receive function does.
    pub fn parse_binary(self, mut bytes: &[u8], environment: &Environment) -> Result<Value> {
        let rest = &mut bytes;
        let value = match self {
            Type::Bool => (int(rest, 1)? != 0).into(),
            Type::Int2 | Type::Int4 | Type::Int8 => int(rest, self.size() as usize)?.into(),
            _ if self.is_oid() || self == Type::Xid => (int(rest, 4)? as u32).into(),
            Type::Xid8 => self.parse(&int(rest, 8)?.to_string(), environment)?,
            Type::Range(scalar) => return range::parse_binary(*scalar, bytes, environment),
            Type::Jsonb | Type::Jsonpath => {
                let text = bytes.strip_prefix(&[JSONB_VERSION]).ok_or_else(invalid)?;
                return self.parse(Self::decode_utf8(text)?, environment);
            }
            Type::Inet | Type::Cidr => {
                return Ok(Inet::parse_binary(bytes, self).ok_or_else(invalid)?.into());
            }
            Type::Macaddr => Value::Bytes(rest.split_off(..6).ok_or_else(invalid)?.into()),
            Type::Tid => return crate::tid::resolve(bytes.try_into().map_err(|_| invalid())?),
            Type::TimeTz => {
                let time = Type::Time.parse_binary(&int(rest, 8)?.to_be_bytes(), environment)?;
                let east = calendar::check_offset(-int(rest, 4)?)?;
                ZonedTime { micros: time.int(), east }.into()
            }
            Type::Float4 => f64::from(f32::from_bits(int(rest, 4)? as u32)).into(),
            Type::Float8 => f64::from_bits(int(rest, 8)? as u64).into(),
            Type::Numeric => read_numeric(rest)?.into(),
            Type::Bit | Type::Varbit => return bits::parse_binary(bytes),
            Type::TsVector => return search::vector::parse_binary(bytes),
            Type::TsQuery => return search::query::parse_binary(bytes),
            Type::Bytea => return Ok(Value::Bytes(bytes.into())),
            Type::Uuid => Value::Bytes(rest.split_off(..16).ok_or_else(invalid)?.into()),
            Type::Date => match int(rest, 4)? as i32 {
                i32::MAX => i64::MAX.into(),
                i32::MIN => i64::MIN.into(),
                days => calendar::date(days.into())?.into(),
            },
            Type::Time => match int(rest, 8)? {
                micros @ 0..=DAY => micros.into(),
                _ => return Err(error!(DATETIME_OVERFLOW, "time out of range")),
            },
            Type::Timestamp | Type::TimestampTz => match int(rest, 8)? {
                infinite @ (i64::MAX | i64::MIN) => infinite.into(),
                micros => calendar::timestamp(micros.into())?.into(),
            },
            Type::Interval => {
                let (micros, days, months) = (int(rest, 8)?, int(rest, 4)?, int(rest, 4)?);
                Interval::new(months.into(), days.into(), micros.into())?.into()
            }
            Type::Composite(columns) if self.is_named_record() => {
                read_record(columns, rest, environment)?
            }
            _ => match self.element() {
                Some(element) => read_array(element, rest, environment)?.into(),
                None => return self.parse(Self::decode_utf8(bytes)?, environment),
            },
        };
        if rest.is_empty() { Ok(value) } else { Err(invalid()) }
    }

    /// Appends a value and its length, in the text or the binary format.
    pub fn write_field(
        self,
        value: &Value,
        is_binary: bool,
        environment: &Environment,
        out: &mut Vec<u8>,
    ) {
        let start = out.len();
        out.extend_from_slice(&[0xff; 4]);
        match value {
            Value::Null => return,
            _ if is_binary => self.write_binary(value, environment, out),
            _ => self.write_text(value, environment, out),
        }
        let length = (out.len() - start - 4) as u32;
        out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    }

    fn write_binary(self, value: &Value, environment: &Environment, out: &mut Vec<u8>) {
        match value {
            Value::Bool(truth) => out.push(u8::from(*truth)),
            Value::Int(days) if self == Type::Date => {
                out.extend((*days.clamp(&i32::MIN.into(), &i32::MAX.into()) as i32).to_be_bytes());
            }
            Value::Int(number) => {
                out.extend(&number.to_be_bytes()[8 - self.size().clamp(1, 8) as usize..])
            }
            Value::Float(number) if self == Type::Float4 => {
                out.extend((*number as f32).to_be_bytes())
            }
            Value::Float(number) => out.extend(number.to_be_bytes()),
            Value::Numeric(number) => {
                let (weight, groups) = number.groups();
                let (sign, scale) = match **number {
                    Numeric::NaN => (0xc000, 0),
                    Numeric::Infinite(is_negative) => {
                        (if is_negative { 0xf000 } else { 0xd000 }, 32)
                    }
                    Numeric::Finite(_, scale) => {
                        (if number.sign() < 0 { 0x4000 } else { 0 }, scale)
                    }
                };
                let head = [groups.len() as u16, weight as u16, sign, scale as u16];
                out.extend(head.into_iter().chain(groups).flat_map(u16::to_be_bytes));
            }
            Value::Interval(interval) => {
                out.extend(interval.micros.to_be_bytes());
                out.extend([interval.days, interval.months].into_iter().flat_map(i32::to_be_bytes));
            }
            Value::Record(record) => {
                out.extend((record.fields().len() as u32).to_be_bytes());
                let declared = match self {
                    Type::Composite(Columns(_, Some(identity))) => &identity.field_oids[..],
                    _ => &[],
                };
                for (place, (_, field, ty)) in record.columns().enumerate() {
                    let oid = declared.get(place).copied().unwrap_or(ty.oid());
                    out.extend(oid.to_be_bytes());
                    let start = out.len();
                    ty.write_field(field, true, environment, out);
                    if oid != ty.oid()
                        && let Some(domain) = TypeOid::new(oid).element()
                    {
                        Type::name_elements(&mut out[start..], domain);
                    }
                }
            }
            Value::Jsonb(_) => {
                out.push(JSONB_VERSION);
                self.write_text(value, environment, out);
            }
            Value::Array(_) if let Type::Range(scalar) = self => {
                range::write_binary(*scalar, value, environment, out);
            }
            Value::Array(elements) => self.write_array(elements, environment, out),
            _ => self.write_bytes(value, environment, out),
        }
    }

    /// Appends an array. If its items are arrays, they are the rows of two dimensions.
    fn write_array(self, items: &[Value], environment: &Environment, out: &mut Vec<u8>) {
        let element = self.element().unwrap_or(Type::Text);
        let lengths = match items.first() {
            None => vec![],
            Some(Value::Array(row)) => vec![items.len(), row.len()],
            Some(_) => vec![items.len()],
        };
        let values = items.iter().flat_map(|item| match item {
            Value::Array(row) => row,
            _ => std::slice::from_ref(item),
        });
        let has_null = values.clone().any(Value::is_null);
        let head = [lengths.len() as u32, has_null.into(), element.oid()];
        let bounds = lengths.iter().flat_map(|length| [*length as u32, self.lower_bound() as u32]);
        out.extend(head.into_iter().chain(bounds).flat_map(u32::to_be_bytes));
        values.for_each(|value| element.write_field(value, true, environment, out));
    }

    fn write_bytes(self, value: &Value, environment: &Environment, out: &mut Vec<u8>) {
        match self {
            Type::Inet | Type::Cidr => Inet::of(value).write_binary(self, out),
            Type::TimeTz => {
                let time = ZonedTime::of(value);
                out.extend(time.micros.to_be_bytes());
                out.extend((-time.east as i32).to_be_bytes());
            }
            Type::Bit | Type::Varbit => bits::write_binary(value.text(), out),
            Type::Jsonpath => out.extend([JSONB_VERSION].iter().chain(value.bytes())),
            Type::Tid => out.extend(crate::tid::give_out(value.bytes())),
            Type::TsVector => search::vector::write_binary(value, out),
            Type::Enum(_) => self.write_text(value, environment, out),
            _ => out.extend_from_slice(value.bytes()),
        }
    }
}

/// Reads a signed big-endian integer.
fn int(rest: &mut &[u8], size: usize) -> Result<i64> {
    let bytes = rest.split_off(..size).ok_or_else(invalid)?;
    Ok(bytes[1..].iter().fold((bytes[0] as i8).into(), |sum, byte| sum << 8 | i64::from(*byte)))
}

fn read_numeric(rest: &mut &[u8]) -> Result<Numeric> {
    let (count, weight) = (i64::from(int(rest, 2)? as u16), int(rest, 2)?);
    let (sign, scale) = (int(rest, 2)? as u16, int(rest, 2)?);
    let mut text = String::from(match sign {
        0 => "0",
        0x4000 => "-0",
        0xc000 => return Ok(Numeric::NaN),
        0xd000 | 0xf000 => return Ok(Numeric::Infinite(sign == 0xf000)),
        _ => return Err(invalid()),
    });
    for _ in 0..count {
        let group @ 0..10_000 = int(rest, 2)? else { return Err(invalid()) };
        text += &format!("{group:04}");
    }
    let number = Numeric::parse(&format!("{text}e{}", 4 * (weight + 1 - count)));
    Ok(number.filter(|_| (0..0x4000).contains(&scale)).ok_or_else(invalid)??.truncate(scale))
}

fn read_array(element: Type, rest: &mut &[u8], environment: &Environment) -> Result<Vec<Value>> {
    let (dimensions, _, oid) = (int(rest, 4)?, int(rest, 4)?, int(rest, 4)?);
    if oid != i64::from(element.oid()) {
        return Err(error!(TYPE_MISMATCH, "binary data has the wrong array element type"));
    }
    let (count, first) = if dimensions == 0 { (0, 1) } else { (int(rest, 4)?, int(rest, 4)?) };
    if dimensions > 1 || first != 1 {
        return Err(Error::unsupported("an array of several dimensions or with explicit bounds"));
    }
    (0..count).map(|_| read_field(element, rest, environment)).collect()
}

fn read_record(columns: &Columns, rest: &mut &[u8], environment: &Environment) -> Result<Value> {
    let mismatch = || error!(TYPE_MISMATCH, "binary data has other columns than its type");
    if int(rest, 4)? != columns.0.len() as i64 {
        return Err(mismatch());
    }
    let mut fields = Vec::new();
    for (_, ty) in columns.0 {
        if int(rest, 4)? != i64::from(ty.oid()) {
            return Err(mismatch());
        }
        fields.push(read_field(*ty, rest, environment)?);
    }
    columns.fitted(fields)
}

/// Reads a value after its length.
fn read_field(ty: Type, rest: &mut &[u8], environment: &Environment) -> Result<Value> {
    match usize::try_from(int(rest, 4)?) {
        Ok(size) => ty.parse_binary(rest.split_off(..size).ok_or_else(invalid)?, environment),
        Err(_) => Ok(Value::Null),
    }
}

fn invalid() -> Error {
    error!(INVALID_BINARY, "incorrect binary data format")
}
