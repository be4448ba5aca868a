//! Reads fields of protocol buffer messages without a schema. For example, `08 05 10 01` has 5 in field 1 and 1 in
//! field 2.

/// Returns the value of a field, as a number and as bytes. Returns 0 and no bytes if the field is missing.
pub(super) fn field(mut message: &[u8], wanted: u64) -> (u64, &[u8]) {
    while let Some((field, value, bytes)) = next_field(&mut message) {
        if field == wanted {
            return (value, bytes);
        }
    }
    (0, &[])
}

fn next_field<'a>(message: &mut &'a [u8]) -> Option<(u64, u64, &'a [u8])> {
    let key = varint(message)?;
    let (value, length) = match key & 7 {
        0 => (varint(message)?, 0),
        1 => (0, 8),
        2 => (0, usize::try_from(varint(message)?).ok()?),
        5 => (0, 4),
        _ => return None,
    };
    let (bytes, rest) = message.split_at_checked(length)?;
    *message = rest;
    Some((key >> 3, value, bytes))
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for index in 0..10 {
        let (byte, rest) = bytes.split_first()?;
        *bytes = rest;
        number |= u64::from(byte & 0x7f) << (7 * index);
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}
