//! Reacts to the messages of the programs' SDKs: failed assertions, the end of the setup, and requests for calm.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use tribunal_engine::run::assertions::AssertionKind;
use tribunal_histories::NodeId;

use super::Nodes;
use crate::omissions::{CATALOG_UNREAD, setup_not_reported};
use crate::platform::container::{CHANNEL_IN_CONTAINER, MESSAGES};
use crate::platform::process::program::{ProgramStart, TICK};
use crate::server::assertions::{Failed, variables};
use crate::server::cluster::context::RunContext;
use crate::server::failure::failed;
use crate::server::violations::{Phase, Violation};

/// The timeout for listing the assertions of a container.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(30);

/// The folder of a container whose Python files have assertions that must be reached.
const CATALOG: &str = "/opt/antithesis/catalog";

impl Nodes {
    /// Reads the new messages. Returns whether an assertion has failed for the first time.
    pub(crate) fn poll_assertions(&mut self, run: &mut RunContext) -> bool {
        let polled = self.channels.poll(run.event_time());
        run.ok_or_abort(polled.map_err(|error| format!("cannot read the assertions: {error}")));

        let failed = std::mem::take(&mut self.channels.received.failed);
        let has_failed = !failed.is_empty();
        failed.into_iter().for_each(|it| assertion_failed(run, it));
        has_failed
    }

    /// Returns the time until which a program has asked for no faults.
    pub(crate) fn quiet_until_us(&self) -> u64 {
        self.channels.received.quiet_until_us
    }

    /// Lists a test command among the assertions, with its result if it has ended.
    pub(crate) fn note_command(&mut self, name: &str, has_succeeded: Option<bool>) {
        self.channels
            .received
            .assertions
            .note(AssertionKind::Command, name, "", has_succeeded);
    }

    /// Returns the variables with which a client's test command reports assertions.
    pub(crate) fn assertion_variables(&self) -> BTreeMap<String, String> {
        variables(&self.channels.of(None))
    }

    /// Gives a test command its channel for assertions.
    pub(crate) fn connect_assertions(
        &mut self,
        node: Option<NodeId>,
        start: &mut ProgramStart,
    ) -> Result<(), String> {
        self.channels.renew(node, start)
    }

    /// Waits until a program has said that the setup is complete, if one is expected to.
    pub(super) fn wait_for_setup(&mut self, run: &mut RunContext, stop: &dyn Fn() -> bool) {
        let table = &run.plan.settings.tables.template;
        let is_demanded = table.wait_for_setup == Some(true);
        let is_likely = run
            .plan
            .settings
            .groups
            .iter()
            .any(|it| it.container.is_some() && run.plan.settings.templates.runs_on(&it.name));
        if !table.wait_for_setup.unwrap_or(is_likely) {
            return;
        }

        let waited_s = table.timeout().as_secs();
        if self.poll_until_set_up(run, |run| run.failure.is_some() || stop())
            || run.failure.is_some()
        {
            return;
        }
        if is_demanded {
            run.failure = Some(failed(format!(
                "no program sent antithesis_setup within {waited_s} s; if it needs longer, raise template.timeout_ms"
            )));
        } else {
            run.evidence.omit(setup_not_reported(waited_s));
        }
    }

    /// Returns whether the end of the setup is reported within the timeout.
    fn poll_until_set_up(
        &mut self,
        run: &mut RunContext,
        gives_up: impl Fn(&RunContext) -> bool,
    ) -> bool {
        let deadline = Instant::now() + run.plan.settings.tables.template.timeout();
        self.poll_assertions(run);
        while !self.channels.received.is_set_up && !gives_up(run) && Instant::now() < deadline {
            std::thread::sleep(TICK);
            self.poll(run);
            self.poll_assertions(run);
        }
        self.channels.received.is_set_up
    }

    /// Withdraws the failure of a run that began without the end of the setup, if that turns out to come late.
    pub(crate) fn await_late_setup(&mut self, run: &mut RunContext, stop: &dyn Fn() -> bool) {
        let waited_s = run.plan.settings.tables.template.timeout().as_secs();
        // A failure that is being shrunk has passed this check.
        if run.violations.first_assertion().is_none()
            || run.is_scripted()
            || !run.evidence.has_limit(&setup_not_reported(waited_s))
        {
            return;
        }

        if self.poll_until_set_up(run, |_| stop()) {
            run.violations
                .retain(|it| !matches!(it, Violation::Assertion { .. }));
            run.failure = Some(failed(format!(
                "the setup took more than {waited_s} s, so the test commands began too early; raise template.timeout_ms"
            )));
        } else if let Some(failure) = run.violations.first_assertion() {
            let advice = "No program sent antithesis_setup. If the setup was still running, raise template.timeout_ms.";
            failure.sentences.push(advice.to_owned());
        }
    }

    /// Lets the Python SDK of each kind of container list its assertions. Unlike the others, it declares none by itself.
    pub(super) fn declare_catalogs(&mut self, run: &mut RunContext) {
        for group in &run.plan.settings.groups {
            let Some(container) = &group.container else {
                continue;
            };
            let mut names = container.list(Path::new(CATALOG));
            let templates = &run.plan.settings.templates;
            names.retain(|name| !templates.leaves_out(container, &Path::new(CATALOG).join(name)));
            let is_folder = |name: &str| container.locate(&Path::new(CATALOG).join(name)).is_dir();

            // The SDK skips links to files, unless they are its arguments.
            let sources = names
                .iter()
                .filter(|name| name.ends_with(".py") || is_folder(name));
            let has_sources = sources.clone().next().is_some();
            let output = format!("{CHANNEL_IN_CONTAINER}/{MESSAGES}");
            let words = ["python3", "-m", "antithesis.catalog", "-o", &output].map(str::to_owned);
            let start = ProgramStart {
                command: words
                    .into_iter()
                    .chain(sources.map(|name| format!("{CATALOG}/{name}")))
                    .collect(),
                log: run.log_path("catalog"),
                ..self.servers[group.nodes.start].start.clone()
            };

            // Folders may be those of another language, so then a failure means nothing.
            let has_failed = has_sources && start.run(CATALOG_TIMEOUT).is_err();
            if has_failed && names.iter().any(|name| name.ends_with(".py")) {
                let group = group.name.clone();
                run.evidence.omit(CATALOG_UNREAD.with(format!(
                    "the Python assertions of {group} could not be listed, so unreached ones go unnoticed: see \
                     catalog.log"
                )));
            }
        }
    }
}

fn assertion_failed(run: &mut RunContext, failed: Failed) {
    let node = failed.node;
    let who = node.map_or("a test command".to_owned(), |node| {
        run.plan.settings.label(node)
    });
    let when = match failed.at_us {
        _ if run.phase == Phase::Shutdown => "in the shutdown after the run".to_owned(),
        0 => "before the first fault".to_owned(),
        at_us => format!("at {:.3} s", at_us as f64 / 1e6),
    };

    let sentences = failed.sentences(&format!("{who} {when}"));
    run.record_assertion(&failed.message, node, sentences);
}
