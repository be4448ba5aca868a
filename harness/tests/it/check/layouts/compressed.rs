//! Histories in compressed files.

use crate::support::invocation::Place;

/// For each extension, the lines `0 put 1 1 2` and `0 get 2 3 4`, compressed separately and in hexadecimal.
const FILES: &[(&str, &str, &str)] = &[
    (
        "gz",
        "1f8b0800000000000003335028282d51300442232e000f4522310c000000",
        "1f8b08000000000000033350484f2d513052305630e102004c8057220c000000",
    ),
    (
        "zst",
        "28b52ffd045861000030207075742031203120320a727dcdf0",
        "28b52ffd045861000030206765742032203320340afdd2023d",
    ),
];

fn bytes(hex: &str) -> Vec<u8> {
    let byte = |start| u8::from_str_radix(&hex[start..start + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(byte).collect()
}

#[test]
fn all_parts_are_read_and_a_truncated_file_is_refused() {
    for (extension, put, get) in FILES {
        let name = format!("history.txt.{extension}");
        let first = bytes(put);
        let both = [bytes(put), bytes(get)].concat();

        Place::with("h", &first).run_all("0 check h -m kv");
        Place::with(&name, &both).run_all("1 check . -m kv");
        for length in [
            first.len() - 1,
            first.len() + 1,
            first.len() + 14,
            both.len() - 1,
        ] {
            Place::with("h", &both[..length])
                .run_all("64 check h -m kv --torn allow => truncated or damaged");
        }
    }
}

#[test]
fn checksums_are_verified() {
    for (_, put, _) in FILES {
        let mut damaged = bytes(put);
        let index = damaged.len() - 6;
        damaged[index] ^= 1;
        Place::with("h", damaged).run_all("64 check h -m kv => truncated or damaged");
    }
}

#[test]
fn an_unsupported_method_is_named() {
    Place::with("h", b"PK\x03\x04").run_all("64 check h -m kv => zip compression");
}
