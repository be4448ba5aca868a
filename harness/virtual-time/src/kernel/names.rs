//! The name server of containers: DNS over UDP, as in RFC 1035.
//!
//! For example, a host knows `db` as 10.0.0.1. Its query for `db` gets that address, one for `1.0.0.10.in-addr.arpa` gets
//! `db`, and all other names do not exist. The server is on the host itself, so no fault affects it.

use std::net::Ipv4Addr;

const HEADER: usize = 12;
const LABEL_MAX: usize = 63;

/// Types of records.
const A: u16 = 1;
const PTR: u16 = 12;
const ANY: u16 = 255;

/// Flags of the header.
const RESPONSE: u16 = 0x8000;
const OPCODE: u16 = 0x7800;
const RECURSION_DESIRED: u16 = 0x100;
const RECURSION_AVAILABLE: u16 = 0x80;
const NO_SUCH_NAME: u16 = 3;

/// A pointer to the name in the question.
const SAME_NAME: u16 = 0xc000 | HEADER as u16;
const INTERNET: u16 = 1;
const LIFETIME_S: u16 = 600;

/// Returns the response to a query. Anything else gets none.
pub(super) fn answer(names: &[(String, Ipv4Addr)], query: &[u8]) -> Option<Vec<u8>> {
    let word = |at: usize| Some(u16::from_be_bytes(*query.get(at..)?.first_chunk()?));
    if word(2)? & (RESPONSE | OPCODE) != 0 || word(4)? != 1 {
        return None;
    }
    let (mut labels, mut at) = (Vec::new(), HEADER);
    while let length @ 1.. = usize::from(*query.get(at)?) {
        labels.push(
            query
                .get(at + 1..=at + length)
                .filter(|_| length <= LABEL_MAX)?,
        );
        at += 1 + length;
    }
    let (name, kind) = (labels.join(&b'.'), word(at + 1)?);

    let is_asked = |other: &str| name.eq_ignore_ascii_case(other.as_bytes());
    let forward = names.iter().filter(|it| is_asked(&it.0));
    let mut records: Vec<_> = forward.map(|it| (A, it.1.octets().to_vec())).collect();
    let reversed =
        |ip: Ipv4Addr| format!("{}.in-addr.arpa", Ipv4Addr::from(ip.to_bits().swap_bytes()));
    records.extend(
        names
            .iter()
            .find(|it| is_asked(&reversed(it.1)))
            .map(|it| (PTR, encoded(&it.0))),
    );
    let code = if records.is_empty() { NO_SUCH_NAME } else { 0 };
    records.retain(|it| it.0 == kind || kind == ANY);

    let flags = RESPONSE | word(2)? & RECURSION_DESIRED | RECURSION_AVAILABLE | code;
    let mut response = [word(0)?, flags, 1, records.len() as u16, 0, 0]
        .map(u16::to_be_bytes)
        .concat();
    response.extend(query.get(HEADER..at + 5)?);
    for (kind, data) in records {
        response.extend(
            [SAME_NAME, kind, INTERNET, 0, LIFETIME_S, data.len() as u16]
                .map(u16::to_be_bytes)
                .concat(),
        );
        response.extend(data);
    }
    Some(response)
}

fn encoded(name: &str) -> Vec<u8> {
    let labels = name.split('.').chain([""]);
    labels
        .flat_map(|label| [label.len() as u8].into_iter().chain(label.bytes()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_without_such_a_record_still_exists() {
        let names = [1, 2].map(|last| ("db".to_owned(), Ipv4Addr::new(10, 0, 0, last)));
        for (name, kind, code, count, end) in [
            ("DB", 1, 0, 2, &[10, 0, 0, 2]),
            ("db", 28, 0, 0, &[0, 28, 0, 1]),
            ("other", 1, 3, 0, &[0, 1, 0, 1]),
            ("2.0.0.10.in-addr.arpa", 12, 0, 1, b"\x02db\0"),
        ] {
            let query = [
                &b"id\x01\0\0\x01\0\0\0\0\0\0"[..],
                &encoded(name),
                &[0, kind, 0, 1],
            ]
            .concat();
            let response = answer(&names, &query).unwrap();
            assert_eq!((response[3] & 15, response[7]), (code, count), "{name}");
            assert!(response.starts_with(b"id") && response.ends_with(end));
            assert!((0..query.len()).all(|length| answer(&names, &query[..length]).is_none()));
        }
    }
}
