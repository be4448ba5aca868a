//! Finds the instructions at which a program locks and unlocks its mutexes.
//!
//! In C and C++, these follow the calls of `pthread_mutex_unlock`. Go's compiler inlines `mu.Unlock()` as an atomic instruction, and a call that is made only if others wait:
//!
//! ```text
//! lock xadd [rcx], ebx
//! dec ebx                             the site: "after unlocking in main.put (server.go:57)"
//! je done
//! call sync.(*Mutex).unlockSlow
//! ```

use std::collections::BTreeMap;

use object::{
    Object, ObjectSection, ObjectSegment, ObjectSymbol, ObjectSymbolTable, RelocationTarget,
    SymbolKind,
};

use crate::arch::{Landmark, decode};
use crate::draw::Digest;
use crate::supervisor::pclntab::{Function, Table};

const PTHREAD_UNLOCKS: [&str; 2] = ["pthread_mutex_unlock", "pthread_rwlock_unlock"];

/// The packages whose locks guard nothing of the program's own: the standard library, gRPC and `golang.org/x`.
const LIBRARIES: &str = "bufio compress context crypto database encoding expvar fmt golang.org google.golang.org html \
    internal io log math mime net os path plugin reflect regexp runtime strings sync syscall testing text time unique vendor";

#[derive(Clone, Copy, Debug)]
enum Callee {
    /// The slow path of an inlined lock.
    SlowLock,
    SlowUnlock,
    /// An unlock that was not inlined.
    Unlock,
}

impl Callee {
    fn named(function: &str) -> Option<Self> {
        match function
            .trim_start_matches("internal/")
            .strip_prefix("sync.")?
        {
            "(*Mutex).lockSlow" | "runtime_SemacquireMutex" | "runtime_SemacquireRWMutexR" => {
                Some(Self::SlowLock)
            }
            "(*Mutex).unlockSlow" | "(*RWMutex).rUnlockSlow" => Some(Self::SlowUnlock),
            "(*Mutex).Unlock" | "(*RWMutex).Unlock" | "(*RWMutex).RUnlock" => Some(Self::Unlock),
            _ => None,
        }
    }
}

#[derive(Debug)]
pub(super) struct LockSite {
    /// The distance of its instruction from the start of the loaded program.
    pub(super) offset: u64,
    /// A digest of its function and its number in there, which survives most edits of the program.
    pub(super) point: u64,
    /// True if it follows an unlock. Otherwise it precedes a lock.
    pub(super) is_after: bool,
    pub(super) name: String,
}

fn is_library(function: &str) -> bool {
    LIBRARIES.split(' ').any(|package| {
        let rest = function.strip_prefix(package);
        rest.is_some_and(|it| it.starts_with(['.', '/']))
    })
}

/// Returns the sites of a program, or `None` if it has neither a Go table that can be read nor a call of an unlock.
pub(super) fn find(bytes: &[u8]) -> Option<Vec<LockSite>> {
    let program = object::File::parse(bytes).ok()?;
    let base = program
        .segments()
        .find(|it| it.file_range().0 == 0)?
        .address();
    go_sites(&program, base).or_else(|| pthread_sites(&program, base))
}

/// Returns the point of a site by its function, and its number in there.
fn point(function: &str, number: u64) -> u64 {
    let mut digest = Digest(number);
    digest.add_bytes(function.as_bytes());
    digest.0
}

fn go_sites(program: &object::File<'_>, base: u64) -> Option<Vec<LockSite>> {
    let table = Table::parse(program)?;
    let text = program.section_by_name(".text")?;
    let callee = |it: Function<'_>| Some((it.code.start, Callee::named(it.name)?));
    let callees = BTreeMap::from_iter(table.functions().filter_map(callee));

    let mut sites = Vec::new();
    for function in table.functions().filter(|it| !is_library(it.name)) {
        let (start, length) = (function.code.start, function.code.end - function.code.start);
        let code = text
            .data_range(start, length)
            .ok()
            .flatten()
            .unwrap_or_default();
        let landmarks = decode::landmarks(code, start, &|it| callees.contains_key(&it));

        for (number, (address, is_after)) in (0..).zip(places(landmarks, &callees)) {
            sites.push(LockSite {
                offset: address - base,
                point: point(function.name, number),
                is_after,
                name: describe(&table, &function, address, is_after),
            });
        }
    }
    Some(sites)
}

/// Returns the slots of the global offset table through which a program calls the C library's unlocks.
fn unlock_slots(program: &object::File<'_>) -> Option<Vec<u64>> {
    let symbols = program.dynamic_symbol_table()?;
    let is_unlock = |target| match target {
        RelocationTarget::Symbol(index) => {
            let name = symbols.symbol_by_index(index).and_then(|it| it.name());
            name.is_ok_and(|it| PTHREAD_UNLOCKS.contains(&it))
        }
        _ => false,
    };
    let relocations = program
        .dynamic_relocations()?
        .filter(|it| is_unlock(it.1.target()));
    Some(relocations.map(|it| it.0).collect())
}

/// Returns the targets of the calls that unlock: those slots, their stubs, and the functions of a static program.
fn unlock_targets(program: &object::File<'_>) -> Vec<u64> {
    let slots = unlock_slots(program).unwrap_or_default();
    let tables = program
        .sections()
        .filter(|it| it.name().is_ok_and(|name| name.starts_with(".plt")));
    let stubs = tables.flat_map(|it| decode::stubs(it.data().unwrap_or_default(), it.address()));
    let mut targets = Vec::from_iter(stubs.filter(|it| slots.contains(&it.1)).map(|it| it.0));

    let unlocks = program
        .symbols()
        .filter(|it| it.name().is_ok_and(|name| PTHREAD_UNLOCKS.contains(&name)));
    targets.extend(
        unlocks
            .filter(|it| it.is_definition())
            .map(|it| it.address()),
    );
    targets.extend(slots);
    targets
}

fn pthread_sites(program: &object::File<'_>, base: u64) -> Option<Vec<LockSite>> {
    let targets = Some(unlock_targets(program)).filter(|it| !it.is_empty())?;
    let text = program.section_by_name(".text")?;
    let symbols = program.symbols().chain(program.dynamic_symbols());
    let functions = symbols.filter(|it| it.kind() == SymbolKind::Text && it.size() > 0);
    let functions = BTreeMap::from_iter(functions.map(|it| (it.address(), it)));

    let mut counts = BTreeMap::new();
    let site = |address: u64| {
        let symbol = functions.range(..address).next_back().map(|it| it.1);
        let symbol = symbol.filter(|it| address <= it.address() + it.size());
        let function = symbol
            .and_then(|it| it.name().ok())
            .unwrap_or("the program");
        let number = counts
            .entry(function)
            .and_modify(|it| *it += 1)
            .or_insert(0);
        LockSite {
            offset: address - base,
            point: point(function, *number),
            is_after: true,
            // This address is inside the call, so `addr2line` gives the line of the unlock.
            name: format!("unlocking in {function} (at {:#x})", address - 1),
        }
    };
    let calls = decode::calls(text.data().ok()?, text.address());
    Some(
        calls
            .filter(|it| targets.contains(&it.0))
            .map(|it| it.1)
            .map(site)
            .collect(),
    )
}

/// Pairs each slow path with the atomic instruction before it. Returns addresses, and whether each follows an unlock.
fn places(landmarks: Vec<Landmark>, callees: &BTreeMap<u64, Callee>) -> Vec<(u64, bool)> {
    let (mut places, mut atomic) = (Vec::new(), None);
    for landmark in landmarks {
        match landmark {
            Landmark::Atomic(instruction) => atomic = Some(instruction),
            Landmark::Call { target, next } => places.extend(match callees[&target] {
                Callee::SlowLock => atomic.take().map(|it| (it.start, false)),
                Callee::SlowUnlock => atomic.take().map(|it| (it.end, true)),
                Callee::Unlock => Some((next, true)),
            }),
        }
    }
    places.dedup_by_key(|it| it.0);
    places
}

fn describe<'a>(
    table: &Table<'a>,
    function: &Function<'a>,
    address: u64,
    is_after: bool,
) -> String {
    let verb = if is_after { "unlocking" } else { "locking" };
    let base_name = |path: &'a str| path.rsplit('/').next().unwrap_or(path);

    match table.line(function, address - u64::from(is_after), is_library) {
        Some(line) => format!(
            "{verb} in {} ({}:{})",
            base_name(line.function),
            base_name(line.file),
            line.number
        ),
        None => format!("{verb} in {}", base_name(function.name)),
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use tribunal_test_needs::needs;

    use super::*;

    /// Builds a test program, and returns the names of its sites.
    fn sites(compiler: &[&str], source: &str) -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        let binary = folder.path().join("program");
        let source = format!("{}/tests/programs/{source}", env!("CARGO_MANIFEST_DIR"));
        let mut command = Command::new(compiler[0]);
        command
            .args(&compiler[1..])
            .arg("-o")
            .arg(&binary)
            .arg(source);
        assert!(command.status().unwrap().success());

        let sites = find(&std::fs::read(binary).unwrap()).unwrap();
        sites.into_iter().map(|it| it.name).collect()
    }

    #[needs(go)]
    #[test]
    fn a_stripped_go_program_has_its_own_sites_with_their_lines() {
        let lines = [
            (14, ""),
            (16, "un"),
            (18, ""),
            (20, "un"),
            (23, ""),
            (24, "un"),
            (26, "un"),
        ];
        let mut expected =
            lines.map(|(line, un)| format!("{un}locking in main.(*server).put (locks.go:{line})"));
        expected.sort();

        for mode in ["-buildmode=exe", "-buildmode=pie"] {
            let mut found = sites(&["go", "build", mode, "-ldflags=-s -w"], "locks.go");
            found.sort();
            assert_eq!(found, expected, "{mode}");
        }
    }

    #[needs(cc)]
    #[test]
    fn a_c_program_has_a_site_after_each_unlock() {
        let source = include_str!("../../../tests/programs/threads.c");
        let unlocks = source.matches("pthread_mutex_unlock(").count();
        assert_eq!(sites(&["cc", "-pthread"], "threads.c").len(), unlocks);
        assert!(sites(&["cc", "-pthread", "-static"], "threads.c").len() >= unlocks);
        if cfg!(target_arch = "x86_64") {
            assert_eq!(
                sites(&["cc", "-pthread", "-fno-plt"], "threads.c").len(),
                unlocks
            );
        }
    }
}
