//! `--grid`: makes all recommended searches one after another, and prints a line for each.

use tribunal_engine::quantity::grouped;
use tribunal_engine::verdict::word;
use tribunal_protocols::registry::PROTOCOLS;
use tribunal_report::directory::kept;
use tribunal_simulator::runner::runner;

use super::flags::Args;
use super::junit;
use super::searched::FinishedSearch;
use crate::cli::{Exit, interrupt, interrupted, protocol_named, unless_interrupted};

pub(super) fn run(args: &Args) -> anyhow::Result<Exit> {
    interrupt::listen()?;
    let protocols = match &*args.protocol {
        "all" => PROTOCOLS.iter().collect(),
        name => vec![protocol_named(name)?],
    };
    let rows = |protocol| {
        let rows = runner(protocol).grid().iter();
        rows.map(move |row| (protocol, row))
    };
    let mut cases = Vec::new();
    let mut worst = None;
    for (protocol, row) in protocols.into_iter().flat_map(rows) {
        let searched = FinishedSearch::of(&args.with_row(protocol.name, row)?, protocol)?;
        let name = format!("{}/{}", protocol.name, row.name);
        let progress = &searched.explored.progress;
        let text = format!(
            "{:8} {name:32} {:>12} distinct {:>13} generated  depth {:>3}  {:>6.1} s of processors  {:>6} MiB",
            word(searched.answer()),
            grouped(progress.distinct as u64),
            grouped(progress.generated as u64),
            progress.depth,
            searched.cpu.as_secs_f64(),
            searched.peak_bytes >> 20,
        );
        let mut json = searched.json();
        json["row"] = row.name.into();
        args.message_format.print(&text, &json);
        if let Some(trace) = &searched.explored.counterexample {
            kept(tribunal_report::folder::write_trace(&args.output, trace));
        }
        worst = worst.max(Some(searched.answer()));
        cases.push(junit::of_all(&name, &searched, &text));
        if interrupted() {
            break;
        }
    }

    junit::write(args, cases);
    Ok(unless_interrupted(
        worst.map_or(Exit::NothingRan, Exit::from),
    ))
}
