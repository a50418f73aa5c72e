//! The functions and operators of `inet`, `cidr` and `macaddr`.

use super::Registry;
use crate::network::Inet;
use crate::{Error, Result, Type, Value, error, fail};

const TEST: &str = "inet inet: bool";

pub(super) fn add(all: &mut Registry) {
    add_parts(all);
    add_arithmetic(all);
    all.add(">>=", TEST, |a, _| Ok(covers(&a[0], &a[1]).into()));
    all.add("<<=", TEST, |a, _| Ok(covers(&a[1], &a[0]).into()));
    all.add(">>", TEST, |a, _| Ok((covers(&a[0], &a[1]) && !covers(&a[1], &a[0])).into()));
    all.add("<<", TEST, |a, _| Ok((covers(&a[1], &a[0]) && !covers(&a[0], &a[1])).into()));
    all.add("&&", TEST, |a, _| Ok((covers(&a[0], &a[1]) || covers(&a[1], &a[0])).into()));
    all.add("inet_same_family", TEST, |a, _| {
        Ok((Inet::of(&a[0]).width == Inet::of(&a[1]).width).into())
    });
    all.add("~", "macaddr: macaddr", |a, _| Ok(bytewise(&a[0], &a[0], |x, _| !x)));
    all.add("&", "macaddr macaddr: macaddr", |a, _| Ok(bytewise(&a[0], &a[1], |x, y| x & y)));
    all.add("|", "macaddr macaddr: macaddr", |a, _| Ok(bytewise(&a[0], &a[1], |x, y| x | y)));
    all.add("trunc", "macaddr: macaddr", |a, _| {
        let manufacturer = vec![0xffu8, 0xff, 0xff, 0, 0, 0];
        Ok(bytewise(&a[0], &manufacturer.into(), |x, y| x & y))
    });
}

fn add_parts(all: &mut Registry) {
    all.add("host", "inet: text", |a, _| Ok(Inet::of(&a[0]).host().into()));
    all.add("family", "inet: int4", |a, _| Ok(if Inet::of(&a[0]).is_v6() { 6 } else { 4 }.into()));
    all.add("masklen", "inet: int4", |a, _| Ok(i32::from(Inet::of(&a[0]).prefix).into()));
    all.add("network", "inet: cidr", |a, _| Ok(Inet::of(&a[0]).network().into()));
    all.add("broadcast", "inet: inet", |a, _| {
        let inet = Inet::of(&a[0]);
        Ok(Inet { address: inet.address | inet.host_mask(), ..inet }.into())
    });
    all.add("netmask", "inet: inet", |a, _| {
        let inet = Inet::of(&a[0]);
        Ok(Inet { address: inet.all_bits() ^ inet.host_mask(), prefix: inet.width, ..inet }.into())
    });
    all.add("hostmask", "inet: inet", |a, _| {
        let inet = Inet::of(&a[0]);
        Ok(Inet { address: inet.host_mask(), prefix: inet.width, ..inet }.into())
    });
    all.add("set_masklen", "inet int4: inet", |a, _| Ok(with_prefix(a)?.into()));
    all.add("set_masklen", "cidr int4: cidr", |a, _| Ok(with_prefix(a)?.network().into()));
    all.add("abbrev", "inet: text", |a, _| Ok(Inet::of(&a[0]).output(Type::Inet).into()));
    all.add("abbrev", "cidr: text", |a, _| {
        let cidr = Inet::of(&a[0]);
        if cidr.is_v6() {
            return Err(Error::unsupported("abbrev of a cidr of IPv6"));
        }
        let kept = cidr.octets().into_iter().take(cidr.prefix.div_ceil(8).max(1).into());
        let octets: Vec<String> = kept.map(|it| it.to_string()).collect();
        Ok(format!("{}/{}", octets.join("."), cidr.prefix).into())
    });
    all.add("inet_merge", "inet inet: cidr", |a, _| {
        let (x, y) = of_one_family(a)?;
        let differing = (u128::BITS - (x.address ^ y.address).leading_zeros()) as u8;
        Ok(Inet { prefix: x.prefix.min(y.prefix).min(x.width - differing), ..x }.network().into())
    });
}

fn add_arithmetic(all: &mut Registry) {
    all.add("~", "inet: inet", |a, _| {
        let inet = Inet::of(&a[0]);
        Ok(Inet { address: inet.address ^ inet.all_bits(), ..inet }.into())
    });
    all.add("&", "inet inet: inet", |a, _| bitwise(a, |x, y| x & y));
    all.add("|", "inet inet: inet", |a, _| bitwise(a, |x, y| x | y));
    all.add("+", "inet int8: inet", |a, _| shifted(&a[0], a[1].int().into()));
    all.add("+", "int8 inet: inet", |a, _| shifted(&a[1], a[0].int().into()));
    all.add("-", "inet int8: inet", |a, _| shifted(&a[0], -i128::from(a[1].int())));
    all.add("-", "inet inet: int8", |a, _| {
        let (x, y) = of_one_family(a)?;
        // As in PostgreSQL, the addresses of IPv6 wrap around.
        let difference = x.address.wrapping_sub(y.address) as i128;
        Ok(i64::try_from(difference).map_err(|_| out_of_range())?.into())
    });
}

fn covers(network: &Value, other: &Value) -> bool {
    Inet::of(network).covers(Inet::of(other))
}

fn of_one_family(arguments: &[Value]) -> Result<(Inet, Inet)> {
    let (x, y) = (Inet::of(&arguments[0]), Inet::of(&arguments[1]));
    if x.width != y.width {
        fail!(INVALID_PARAMETER, "cannot combine addresses of different families");
    }
    Ok((x, y))
}

fn with_prefix(arguments: &[Value]) -> Result<Inet> {
    let inet = Inet::of(&arguments[0]);
    match arguments[1].int() {
        -1 => Ok(Inet { prefix: inet.width, ..inet }),
        bits if (0..=inet.width.into()).contains(&bits) => Ok(Inet { prefix: bits as u8, ..inet }),
        bits => fail!(INVALID_PARAMETER, "invalid mask length: {bits}"),
    }
}

fn bitwise(arguments: &[Value], combine: fn(u128, u128) -> u128) -> Result<Value> {
    let (x, y) = of_one_family(arguments)?;
    Ok(Inet { address: combine(x.address, y.address), prefix: x.prefix.max(y.prefix), ..x }.into())
}

fn shifted(value: &Value, distance: i128) -> Result<Value> {
    let inet = Inet::of(value);
    match inet.address.checked_add_signed(distance) {
        Some(address) if address <= inet.all_bits() => Ok(Inet { address, ..inet }.into()),
        _ => Err(out_of_range()),
    }
}

fn bytewise(x: &Value, y: &Value, combine: fn(u8, u8) -> u8) -> Value {
    x.bytes().iter().zip(y.bytes()).map(|(x, y)| combine(*x, *y)).collect::<Vec<u8>>().into()
}

fn out_of_range() -> Error {
    error!(OUT_OF_RANGE, "result is out of range")
}
