//! Runs scenarios as traces, which can be judged, replayed and shrunk like those of any run.

use std::borrow::Cow;
use std::{fs, io};

use anyhow::Context;
use tribunal_checkers::Limits;
use tribunal_histories::Trace;
use tribunal_protocols::registry::Protocol;
use tribunal_protocols::scenario::{Scenario, play};

use crate::replay::record;
use crate::runner::runner;

/// Returns the text of the scenario with this id or name, or the text of a file.
///
/// # Errors
/// If there is no such scenario or file.
pub fn text_of(which: &str) -> io::Result<Cow<'static, str>> {
    if let Some(scenario) = Scenario::named(which) {
        return Ok(Cow::Borrowed(scenario.text));
    }
    let text = fs::read_to_string(which).map_err(|error| {
        let why = format!(
            "`{which}` is neither a scenario (see `tribunal list scenarios`) nor a readable file: {error}"
        );
        io::Error::new(error.kind(), why)
    })?;
    Ok(Cow::Owned(text))
}

/// Runs and judges a scenario of any protocol. Returns its trace.
///
/// # Errors
/// If there is no such protocol, a line is wrong, or an expectation is not met. An unexpected verdict is not an error:
/// it is part of the trace.
pub fn trace_of(scenario: &Scenario<'_>, limits: Limits) -> anyhow::Result<Trace> {
    let name = scenario.protocol;
    let protocol = Protocol::named(name)
        .with_context(|| format!("unknown protocol `{name}`; see `tribunal list protocols`"))?;
    let protocol = runner(protocol).stepped()?;
    let play = play(protocol, scenario)?;
    let model = protocol.configured_model(protocol.model(), &play.setup.config);
    let (trace, _) = record(&play.setup, &play.steps, &model, None, limits);
    Ok(trace)
}

#[cfg(test)]
mod tests {
    use tribunal_protocols::scenario::SCENARIOS;

    use super::*;
    use crate::replay::replay;
    use crate::shrink::shrink;

    #[test]
    fn every_scenario_gets_its_verdict_replays_and_shrinks() {
        let limits = Limits::default();
        let verdict = |answer: &str, violated: &str| format!("{answer} {violated}");
        for scenario in SCENARIOS {
            let id = scenario.id;
            let trace = trace_of(scenario, limits).unwrap_or_else(|error| panic!("{id}: {error}"));
            let text = verdict(&trace.end.verdict, &trace.end.violated);
            assert_eq!(text.trim_end(), scenario.verdict, "{id}");

            let protocol = Protocol::named(scenario.protocol).unwrap();
            let protocol = runner(protocol).stepped().unwrap();
            let replayed = replay(protocol, &trace, limits, &mut |_| ());
            let replayed = replayed.unwrap_or_else(|error| panic!("{id}: {error}"));
            assert!(replayed.faithful, "{id}");
            let again = verdict(replayed.verdict.answer().name(), &replayed.violated);
            assert_eq!(again, text, "{id}");

            if !trace.end.violated.is_empty() {
                let shrunk = shrink(protocol, &trace, limits, &|| false).unwrap();
                // A failure that shows only with a clock is left as it is.
                let is_left = shrunk.tried == 1 && shrunk.to == shrunk.from;
                assert!(
                    shrunk.minimal && shrunk.to <= shrunk.from || is_left,
                    "{id}"
                );
                assert_eq!(shrunk.trace.end.violated, trace.end.violated);
            }
        }
    }

    #[test]
    fn scenarios_are_found_by_id_name_and_path() {
        let by_id = text_of("s-r6").unwrap();
        assert_eq!(by_id, text_of("partition").unwrap());
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../protocols/scenarios/raft/partition.txt"
        );
        assert_eq!(by_id, text_of(path).unwrap());
        assert!(text_of("S-R99").is_err());
    }
}
