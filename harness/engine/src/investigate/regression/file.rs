//! Reads and writes `tribunal-regressions.txt`.
//!
//! An entry begins with a seed and the name of a test. In version 1, that is all of it. Version 2 may add details:
//!
//! ```text
//! # format version 2
//! 17 store::tests::the_store_is_linearizable
//!
//! 4 store.toml
//!   failure 3fa2c1
//!   violates linearizability
//!   symptom lost write
//!   needs restart
//!   setup --workload kv --nodes 1 --clients 6
//!   at 0.104000 call [2,"write","x",5]
//!   at 0.350000 fault {"Kill":{"nodes":[0],"loss":"Nothing"}}  # kill n1
//!   at 0.500000 heal
//!   at 1.500000 final [0,"read","x",null]
//! ```
//!
//! Version 3 adds `faults`, `damage`, `groups` and `sync`, version 4 `must-reach`, version 5 `tcp-timers`, and version 6
//! `date`. A file has the lowest version that its entries need.

use std::io;
use std::ops::Range;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use serde::de::DeserializeOwned;
use serde_json::json;
use tribunal_histories::History;
use tribunal_histories::format::decode;

use super::{Injected, Needs, Regression};
use crate::plan::nemesis::{DiskLoss, Fault, NodeNames};
use crate::plan::script::{Layout, Script, ScriptedOperation, WarmUpEnd};
use crate::stored::Version;
use crate::util::date::Date;
use crate::util::parse::seed;
use crate::util::renamed;

pub const NAME: &str = "tribunal-regressions.txt";

const HEADER: &str = "# Failures that tests have found. They run first. Commit this file.";

/// The start of the line with the format version. It is a comment, so that the first release can read version 1.
const VERSION_PREFIX: &str = "# format version ";
const VERSION: u32 = 6;

/// The lines that Git puts around the sides of a merge conflict.
const CONFLICT_MARKERS: [&str; 4] = ["<<<<<<<", "|||||||", "=======", ">>>>>>>"];

/// The latest time in a script, in seconds.
const SECONDS_MAX: f64 = 1e6;

/// Reads the entries of a file. One that does not exist has none.
pub fn read(path: &Path) -> Result<Vec<Regression>> {
    let entries = match decode::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error.into()),
        Ok(text) => parse(&text),
    };
    let entries = entries.with_context(|| path.display().to_string())?;
    Ok(entries.into_iter().map(|it| it.0).collect())
}

/// Reads the script of a file's last entry, if it has one.
pub fn read_script(path: &Path) -> Option<Script> {
    read(path).ok()?.pop()?.script
}

/// Splits a text at line breaks of any convention: LF, CRLF or CR.
fn lines(text: &str) -> Vec<&str> {
    text.lines()
        .flat_map(|line| line.trim_end_matches('\r').split('\r'))
        .collect()
}

/// Returns the entries of a text, each with its lines.
pub(super) fn parse(text: &str) -> Result<Vec<(Regression, Range<usize>)>> {
    let mut entries = Vec::new();
    for (index, line) in lines(text).into_iter().enumerate() {
        parse_line(line.trim(), index, &mut entries)
            .with_context(|| format!("line {}", index + 1))?;
    }

    for (entry, lines) in &entries {
        let is_complete = !entry.id.is_empty() && !entry.symptom.property.is_empty();
        ensure!(
            is_complete || lines.len() == 1,
            "line {}: the entry lacks its `failure` or `violates` line",
            lines.start + 1
        );
    }
    Ok(entries)
}

fn first_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    (word, rest.trim())
}

fn parse_line(
    line: &str,
    index: usize,
    entries: &mut Vec<(Regression, Range<usize>)>,
) -> Result<()> {
    if let Some(version) = line.strip_prefix(VERSION_PREFIX) {
        Version::<VERSION>::check(version.parse()?)?;
    }
    if line.is_empty() || line.starts_with('#') {
        return Ok(());
    }
    ensure!(
        !CONFLICT_MARKERS.iter().any(|it| line.starts_with(it)),
        "the file has a merge conflict; keep the entries of both sides, and remove the markers"
    );

    let (key, rest) = first_word(line);
    let is_seed = key.starts_with(|letter: char| letter.is_ascii_digit());
    let Some((entry, lines)) = entries.last_mut().filter(|_| !is_seed) else {
        let seed = seed(key).map_err(anyhow::Error::msg)?;
        let entry = Regression {
            seed,
            test: rest.to_owned(),
            ..Regression::default()
        };
        entries.push((entry, index..index + 1));
        return Ok(());
    };

    lines.end = index + 1;
    let text = rest.to_owned();
    match key {
        "failure" if rest.chars().all(char::is_alphanumeric) => entry.id = text,
        "violates" => entry.symptom.property = text,
        "symptom" => entry.symptom.detail = text,
        "must-reach" if rest.is_empty() => entry.must_reach = true,
        "needs" => entry.needs = Some(Needs::parse(rest)),
        "faults" => entry.faults = Some(Needs::parse(rest)),
        "damage" => entry.damage = Some(rest.parse().context("expected a number")?),
        "groups" => entry.groups = rest.split_whitespace().map(str::to_owned).collect(),
        "accepted" if rest.is_empty() => bail!("`accepted` needs a reason"),
        "accepted" => entry.accepted = Some(text),
        "command" => entry.command = text,
        "setup" => entry.setup = renamed::setup(rest),
        "date" => entry.date = Some(rest.parse().map_err(anyhow::Error::msg)?),
        "at" => parse_event(rest, entry.script.get_or_insert_default())?,
        _ => bail!(
            "expected a seed, or one of: failure ID, violates, symptom, needs, faults, damage, accepted, command, setup, groups, date, must-reach, at"
        ),
    }
    Ok(())
}

/// Parses JSON that a comment may follow.
fn value<T: DeserializeOwned>(text: &str) -> Result<T> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter();
    let value = values.next().context("expected JSON")??;
    let rest = text[values.byte_offset()..].trim();
    ensure!(
        rest.is_empty() || rest.starts_with('#'),
        "unexpected text after the JSON"
    );
    Ok(value)
}

fn parse_event(text: &str, script: &mut Script) -> Result<()> {
    let (time, rest) = first_word(text);
    let seconds = time
        .parse()
        .ok()
        .filter(|it| (0.0..SECONDS_MAX).contains(it));
    let at_us = (seconds.context("expected a time in seconds")? * 1e6_f64).round() as u64;

    match first_word(rest) {
        (kind @ ("call" | "final"), json) => {
            let (thread, function, key, value) = value(json)?;
            let is_last = kind == "final";
            script.operations.push(ScriptedOperation {
                at_us,
                thread,
                function,
                key,
                value,
                is_last,
            });
        }
        ("fault", json) => script.faults.push((at_us, value(json)?)),
        ("trigger", json) => script.holds.push(value(json)?),
        ("warm", json) => {
            script.warm_up = Some(WarmUpEnd {
                at_us,
                seed: value(json)?,
            })
        }
        ("sync", _) => {
            ensure!(at_us == 0, "`sync` must be at time 0");
            script.starts_synced = true;
        }
        ("tcp-timers", _) => {
            ensure!(at_us == 0, "`tcp-timers` must be at time 0");
            script.has_tcp_timers = true;
        }
        ("wait", _) => script.lasts_us = Some(at_us),
        ("heal", _) => script.healed_us = at_us,
        _ => bail!(
            "expected call, final, fault, trigger, sync, tcp-timers, warm, wait or heal after the time"
        ),
    }
    Ok(())
}

/// Returns whether the timers of TCP can make a difference to a script.
fn needs_tcp_timers(script: &Script) -> bool {
    let silences = |fault: &Fault| match fault {
        Fault::Kill { loss, .. } => *loss != DiskLoss::Nothing,
        _ => matches!(fault, Fault::Partition(_)),
    };
    script.has_tcp_timers && script.faults.iter().any(|it| silences(&it.1))
}

/// Returns the lowest format version that can hold an entry.
fn version_of(entry: &Regression) -> u32 {
    let starts_synced = entry.script.as_ref().is_some_and(|it| it.starts_synced);
    if entry.date.is_some() {
        6
    } else if entry
        .script
        .as_ref()
        .is_some_and(|it| needs_tcp_timers(it) || it.outlasts_its_steps())
    {
        5
    } else if entry.must_reach {
        4
    } else if starts_synced
        || entry.faults.is_some()
        || entry.damage.is_some()
        || !entry.groups.is_empty()
    {
        3
    } else if entry.id.is_empty() {
        1
    } else {
        2
    }
}

/// Returns a file with one entry. The history of its run has the names of the calls that trigger its faults.
pub fn render(entry: &Regression, history: &History, names: NodeNames) -> String {
    let version = version_of(entry);
    let mut text = format!("{VERSION_PREFIX}{version}\n{} {}\n", entry.seed, entry.test);
    let fields = [
        ("failure", &entry.id),
        ("violates", &entry.symptom.property),
        ("symptom", &entry.symptom.detail),
        ("needs", &entry.needs.iter().map(Needs::to_string).collect()),
        (
            "faults",
            &entry.faults.iter().map(Needs::to_string).collect(),
        ),
        (
            "damage",
            &entry.damage.iter().map(usize::to_string).collect(),
        ),
        ("command", &entry.command),
        ("setup", &entry.setup),
        ("groups", &entry.groups.join(" ")),
        ("date", &entry.date.iter().map(Date::to_string).collect()),
    ];
    for (key, value) in fields.iter().filter(|it| !it.1.is_empty()) {
        text += &format!("  {key} {}\n", one_line(value));
    }
    if entry.must_reach {
        text += "  must-reach\n";
    }

    for (at_us, event) in entry
        .script
        .iter()
        .flat_map(|it| events(it, history, names))
    {
        text += &format!(
            "  at {}.{:06} {}\n",
            at_us / 1_000_000,
            at_us % 1_000_000,
            one_line(&event)
        );
    }
    text
}

fn one_line(text: &str) -> String {
    text.replace(['\n', '\r'], " ")
}

fn events(script: &Script, history: &History, names: NodeNames) -> Vec<(u64, String)> {
    let held: Vec<_> = history
        .records()
        .filter(|it| &*it.function == "hold")
        .collect();
    let mut events = Vec::new();
    if script.starts_synced {
        events.push((0, "sync".to_owned()));
    }
    if needs_tcp_timers(script) {
        events.push((0, "tcp-timers".to_owned()));
    }
    for hold in &script.holds {
        let event = held
            .iter()
            .find(|it| it.time_ns.map(|ns| ns / 1_000) == Some(hold.at_us));
        let name = event.and_then(|it| it.value.as_name().map(str::to_owned));
        let name = name.unwrap_or_else(|| format!("a system call or a lock of {}", hold.node));
        events.push((hold.at_us, format!("trigger {}  # {name}", json!(hold))));
    }
    for (at_us, fault) in &script.faults {
        let comment = fault.describe(names);
        events.push((*at_us, format!("fault {}  # {comment}", json!(fault))));
    }
    for it in &script.operations {
        let kind = if it.is_last { "final" } else { "call" };
        events.push((
            it.at_us,
            format!(
                "{kind} {}",
                json!((it.thread, &it.function, &it.key, &it.value))
            ),
        ));
    }

    events.extend(
        script
            .warm_up
            .map(|it| (it.at_us, format!("warm {}", it.seed))),
    );
    if script.outlasts_its_steps() {
        let last_us = script.faults.last().map_or(0, |it| it.0);
        events.push((last_us.max(script.lasts_us.unwrap_or(0)), "wait".to_owned()));
    }
    events.push((script.healed_us, "heal".to_owned()));
    events.sort_by_key(|it| it.0);
    events
}

/// Adds the first entry of a text to a file, unless that has the same failure with at least as much damage.
/// With a `reason`, the entry is accepted.
/// Returns whether the file has changed. Its other lines stay as they are.
pub fn add(path: &Path, text: &str, reason: Option<&str>) -> Result<bool> {
    // Other tests may add their failures at the same time.
    tribunal_histories::file::update(path, |before| with_entry(before, text, reason))
}

/// Returns the kinds of faults of an entry. The ID of a failure that was not shrunk does not depend on them.
fn kinds(entry: &Regression) -> Option<impl PartialEq + use<>> {
    let layout = Layout {
        groups: entry.groups.clone(),
        ..Layout::default()
    };
    let script = entry.script.as_ref();
    let of_script = script.map(|it| Injected::of_script(it, &layout).kinds());
    of_script.or(entry.faults.clone())
}

pub(super) fn with_entry(before: &str, text: &str, reason: Option<&str>) -> Result<String> {
    let (new, source) = parse(text)?
        .into_iter()
        .next()
        .context("there is no entry")?;
    let is_same = |(old, _): &(Regression, _)| {
        (old.seed, &old.test, &old.id, &old.symptom, &old.setup)
            == (new.seed, &new.test, &new.id, &new.symptom, &new.setup)
            && old
                .damage
                .is_none_or(|most| new.damage.is_some_and(|it| it <= most))
            && kinds(old) == kinds(&new)
    };
    let has_details = source.len() > 1;
    let mut old = parse(before)?;
    let version = old
        .iter()
        .map(|it| version_of(&it.0))
        .fold(version_of(&new), u32::max);
    let version = format!("{VERSION_PREFIX}{version}");

    let mut all = if before.is_empty() {
        vec![HEADER, &version]
    } else {
        lines(before)
    };
    // A full disk may have left only the beginning of this entry at the end of the file.
    let is_cut_off = |(_, place): &mut (Regression, Range<usize>)| {
        let (kept, whole) = (&all[place.clone()], &lines(text)[source.clone()]);
        place.len() > 1 && kept.len() < whole.len() && whole.starts_with(kept)
    };
    if let Some((_, place)) = old.pop_if(is_cut_off) {
        let start = place.start - usize::from(all[..place.start].ends_with(&[""]));
        all.drain(start..place.end);
    }

    let place = old.into_iter().find(is_same).map(|it| it.1);
    let mut place = place.unwrap_or_else(|| {
        all.extend(has_details.then_some(""));
        all.extend(&lines(text)[source.clone()]);
        all.len() - source.len()..all.len()
    });

    // Accepting an entry that was kept without shrinking has found out which faults it needs.
    let has_key = |line: &str, key| first_word(line.trim()).0 == key;
    let new_lines = lines(text);
    if !all[place.clone()].iter().any(|it| has_key(it, "needs")) && new.needs.is_some() {
        let is_about_faults = |line: &&str| has_key(line, "needs") || has_key(line, "damage");
        let mut entry = all[place.clone()].to_vec();
        entry.retain(|it| !is_about_faults(it));
        let added = new_lines[source].iter().copied().filter(is_about_faults);
        entry.splice(1..1, added);
        let end = place.start + entry.len();
        all.splice(place.clone(), entry);
        place.end = end;
    }

    let accepted = reason.map(|reason| format!("  accepted {}", one_line(reason)));
    if let Some(accepted) = &accepted {
        match place.clone().find(|it| has_key(all[*it], "accepted")) {
            Some(index) => all[index] = accepted,
            None => all.insert(place.start + 1, accepted),
        }
    }
    match all.iter().position(|it| it.starts_with(VERSION_PREFIX)) {
        _ if !has_details => {}
        Some(index) => all[index] = &version,
        None => all.insert(0, &version),
    }

    let end = if before.contains("\r\n") {
        "\r\n"
    } else {
        "\n"
    };
    Ok(all.join(end) + end)
}
