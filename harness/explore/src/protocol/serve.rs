//! `tribunal explore --serve`: the states of a cluster in a browser, one step at a time.

use std::net::SocketAddr;
use std::thread;

use tribunal_engine::util::quantity::grouped;
use tribunal_protocols::registry::Protocol;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::pages::diagram;
use tribunal_report::progress::note;
use tribunal_simulator::explore::{self, Watcher, explore_protocol_with};
use tribunal_simulator::names::shown_name;
use tribunal_simulator::runner::runner;

use crate::options::Options;
use crate::traces::property_label;

/// Begins to pass requests on to the explorer of a subject. Returns the address for browsers, and that for the explorer.
pub type Listen = fn(SocketAddr, &str) -> Result<(SocketAddr, SocketAddr), Failure>;

/// Shows states to a browser, and searches in the meantime. If the search finds a violation, the user is told where.
pub(super) fn run(
    options: &Options,
    protocol: &'static Protocol,
    address: SocketAddr,
    listen: Listen,
) -> anyhow::Result<Exit> {
    if options.bounds.unordered_disks {
        return Err(Failure::usage(
            "--serve cannot show a search with unordered disks; choose another search",
        )
        .into());
    }
    let request = options.request(protocol)?;
    let (address, explorer) = listen(address, &shown_name(protocol.name))?;
    let steps = runner(protocol).stepped().map_err(Failure::usage)?;

    // The search ends with the process, and its progress is not shown.
    let mut watcher = Watcher::new(true, options.time, options.max_memory);
    let search_options = options.options()?;
    let background = (request.clone(), search_options.clone());
    thread::spawn(move || {
        // The server reports errors in the request.
        let (request, options) = &background;
        let Ok(found) = explore_protocol_with(steps, request, options, &mut |progress| {
            watcher.look(progress)
        }) else {
            return;
        };
        let states = grouped(found.progress.distinct as u64);
        note(&match found.violated.zip(found.path) {
            Some((violated, path)) => {
                let places: Vec<_> = path.places.iter().map(usize::to_string).collect();
                let path = places.join("/");
                let property = property_label(protocol.name, &violated);
                format!("{property} is violated: http://{address}/#/steps/{path}")
            }
            None if found.cut.is_some() => {
                format!("no violation in the first {states} distinct states")
            }
            None => format!("no violation in all {states} distinct states"),
        });
    });

    explore::serve_with(steps, &request, &search_options, explorer, diagram::picture)
        .map_err(Failure::usage)?;
    Ok(Exit::Valid)
}
