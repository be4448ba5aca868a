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

/// The packages whose inlined code is shown as the line that calls it.
const LOCKING: [&str; 4] = ["sync", "sync/atomic", "internal/sync", "runtime"];

/// Returns `example.org/store/log` for `example.org/store/log.(*File).Sync`.
fn package_of(function: &str) -> &str {
    // The arguments of a generic function may have paths too.
    let name = function.split(['[', '(']).next().unwrap_or(function);
    let last = name.rfind('/').unwrap_or(0);
    name[last..].find('.').map_or(name, |at| &name[..last + at])
}

fn is_within(package: &str, path: &str) -> bool {
    let rest = package.strip_prefix(path);
    rest.is_some_and(|it| it.is_empty() || it.starts_with('/'))
}

/// Returns whether a function belongs to a library, and not to one of the program's own modules.
fn is_library(function: &str, own_modules: &[&str]) -> bool {
    let package = package_of(function);
    LOCKING.contains(&package)
        || LIBRARIES
            .split_whitespace()
            .any(|it| is_within(package, it))
            && !own_modules.iter().any(|it| is_within(package, it))
}

/// Returns the main module of a Go program, and the modules without a domain, which can only be local. Returns `None`
/// for another program.
fn own_modules<'a>(program: &object::File<'a>) -> Option<Vec<&'a str>> {
    let information = program.section_by_name(".go.buildinfo")?.data().ok()?;
    let lines = information
        .split(|it| *it == b'\n')
        .filter_map(|it| str::from_utf8(it).ok());
    let module = |line: &'a str| match Vec::from_iter(line.split('\t'))[..] {
        ["mod", path, ..] => Some(path),
        ["dep", path, ..] if !path.split('/').next()?.contains('.') => Some(path),
        _ => None,
    };
    Some(lines.filter_map(module).collect())
}

/// Returns the sites of a program, or `None` if it has none. In Go, the locks of the C code that cgo adds do not count.
pub(super) fn find(bytes: &[u8]) -> Option<Vec<LockSite>> {
    let program = object::File::parse(bytes).ok()?;
    let base = program
        .segments()
        .find(|it| it.file_range().0 == 0)?
        .address();
    let sites = match own_modules(&program) {
        Some(modules) => go_sites(&program, base, &modules),
        None => pthread_sites(&program, base),
    };
    sites.filter(|it| !it.is_empty())
}

/// Returns the point of a site by its function, and its number in there.
fn point(function: &str, number: u64) -> u64 {
    let mut digest = Digest(number);
    digest.add_bytes(function.as_bytes());
    digest.0
}

fn go_sites(program: &object::File<'_>, base: u64, own_modules: &[&str]) -> Option<Vec<LockSite>> {
    let is_library = |function: &str| is_library(function, own_modules);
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
                name: describe(&table, &function, address, is_after, is_library),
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
    is_library: impl Fn(&str) -> bool,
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

    #[needs(go, cc)]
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

        for (mode, linker) in [
            ("exe", "internal"),
            ("pie", "internal"),
            ("pie", "external"),
        ] {
            let flags = [
                format!("-buildmode={mode}"),
                format!("-ldflags=-s -w -linkmode={linker}"),
            ];
            let mut found = sites(&["go", "build", &flags[0], &flags[1]], "locks.go");
            found.sort();
            assert_eq!(found, expected, "{flags:?}");
        }
    }

    #[test]
    fn a_module_of_any_name_is_the_programs_own() {
        let modules = ["log", "google.golang.org/grpc/examples"];
        for (function, expected) in [
            ("main.(*server).put", false),
            ("log/store.(*File).Sync", false),
            ("net.example.org/store.Put", false),
            ("text%2ev2.Put", false),
            ("google.golang.org/grpc/examples/kv.Put", false),
            (
                "example.org/kv.(*Map[go.shape.*net/http.Client]).Put",
                false,
            ),
            ("google.golang.org/grpc.(*Server).Serve", true),
            ("net/http.(*Server).Serve", true),
            ("sync.(*Mutex).Unlock", true),
            ("sync.OnceValue[go.shape.*example.org/kv.Map].func1", true),
        ] {
            assert_eq!(is_library(function, &modules), expected, "{function}");
        }
        assert!(is_library("sync.(*Mutex).Unlock", &["sync"]));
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
