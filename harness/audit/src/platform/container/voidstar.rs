//! Builds `libvoidstar.so`, the library that Antithesis's SDKs look for first, and that some programs are linked with.
//!
//! Ours appends each message to a file, takes random numbers from the system, and ignores the callbacks for coverage. It
//! makes its own system calls, so it works with any C library, and needs no compiler.

use crate::platform::arch::{ELF_MACHINE, GET_RANDOM, JSON_DATA, NOTHING, PAGE_SIZE_MAX, bytes};

const HEADERS: u64 = 64 + 3 * 56;

/// The functions that only return 0.
const IGNORED: [&str; 6] = [
    "fuzz_flush",
    "init_coverage_module",
    "notify_coverage",
    "__sanitizer_cov_trace_pc_guard",
    "__sanitizer_cov_trace_pc_guard_init",
    "__sanitizer_cov_trace_pc_guard_internal",
];

/// Returns numbers as bytes. Each has its value and its size.
fn fields(fields: &[(u64, usize)]) -> Vec<u8> {
    let bytes = |(value, size): &(u64, usize)| value.to_le_bytes().into_iter().take(*size);
    fields.iter().flat_map(bytes).collect()
}

/// Adds a part to the file, and returns its address.
fn add(file: &mut Vec<u8>, part: &[u8]) -> u64 {
    file.resize(file.len().next_multiple_of(8), 0);
    file.extend(part);
    (file.len() - part.len()) as u64
}

/// Returns the headers of a shared object with three segments: `PT_LOAD`, `PT_DYNAMIC` and `PT_GNU_STACK`.
fn headers(length: u64, dynamic: u64) -> Vec<u8> {
    let segment = |kind, flags, start, end: u64, alignment| {
        let sizes =
            [start, start, start, end - start, end - start, alignment].map(|word| (word, 8));
        [fields(&[(kind, 4), (flags, 4)]), fields(&sizes)].concat()
    };
    [
        b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0".to_vec(),
        fields(&[
            (3, 2),
            (ELF_MACHINE, 2),
            (1, 4),
            (0, 8),
            (64, 8),
            (0, 8),
            (0, 4),
            (64, 2),
            (56, 2),
            (3, 2),
            (64, 2),
            (0, 4),
        ]),
        segment(1, 7, 0, length, PAGE_SIZE_MAX),
        segment(2, 6, dynamic, length, 8),
        segment(0x6474_e551, 6, 0, 0, 16),
    ]
    .concat()
}

/// Returns a library that writes its messages to this path.
pub(super) fn library(path: &str) -> Vec<u8> {
    let mut file = vec![0; HEADERS as usize];
    let json_data = add(
        &mut file,
        &[&bytes(JSON_DATA), path.as_bytes(), &[0]].concat(),
    );
    let get_random = add(&mut file, &bytes(GET_RANDOM));
    let nothing = add(&mut file, &bytes(NOTHING));
    let functions = [
        ("fuzz_json_data", json_data),
        ("fuzz_get_random", get_random),
    ];
    let functions = functions
        .into_iter()
        .chain(IGNORED.map(|name| (name, nothing)));

    // The hash table has one bucket, whose chain leads from the last symbol to the first.
    let count = 3 + IGNORED.len() as u64;
    let (mut names, mut symbols) = (b"\0libvoidstar.so\0".to_vec(), vec![0; 24]);
    let mut hash = fields(&[(1, 4), (count, 4), (count - 1, 4), (0, 4)]);
    for ((name, address), previous) in functions.zip(0..) {
        // A global function in section 1.
        symbols.extend(fields(&[
            (names.len() as u64, 4),
            (0x12, 2),
            (1, 2),
            (address, 8),
            (0, 8),
        ]));
        names.extend(name.bytes().chain([0]));
        hash.extend(fields(&[(previous, 4)]));
    }

    // DT_HASH, DT_STRTAB, DT_SYMTAB, DT_STRSZ, DT_SYMENT, DT_SONAME and DT_NULL.
    let hash = add(&mut file, &hash);
    let strings = add(&mut file, &names);
    let symbols = add(&mut file, &symbols);
    let entries = [
        4,
        hash,
        5,
        strings,
        6,
        symbols,
        10,
        names.len() as u64,
        11,
        24,
        14,
        1,
        0,
        0,
    ];
    let dynamic = add(&mut file, &fields(&entries.map(|word| (word, 8))));

    let headers = headers(file.len() as u64, dynamic);
    file[..HEADERS as usize].copy_from_slice(&headers);
    file
}
