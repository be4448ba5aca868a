//! Reacts to the messages of the programs' SDKs: failed assertions, the end of the setup, and requests for calm.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use tribunal_engine::judge::evidence::Omission;
use tribunal_engine::plan::nemesis::Fault;
use tribunal_engine::run::assertions::AssertionKind;
use tribunal_engine::run::system::SystemUnderTest;
use tribunal_histories::NodeId;

use super::Cluster;
use crate::ending::invalid;
use crate::output::shown;
use crate::platform::container::{CHANNEL_IN_CONTAINER, MESSAGES};
use crate::platform::process::program::{ProgramStart, TICK};
use crate::server::assertions::Failed;
use crate::server::failure::failed;
use crate::server::violations::{Phase, Violation, assertion_name};
use crate::world::given_script;

/// The timeout for listing the assertions of a container.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(30);

/// The folder of a container whose Python files have assertions that must be reached.
const CATALOG: &str = "/opt/antithesis/catalog";

impl Cluster {
    /// Reads the new messages. Returns whether an assertion has failed for the first time.
    pub(super) fn poll_assertions(&mut self) -> bool {
        let polled = self.channels.poll(self.event_time());
        self.needed(polled.map_err(|error| format!("cannot read the assertions: {error}")));

        let failed = std::mem::take(&mut self.channels.received.failed);
        let has_failed = !failed.is_empty();
        failed.into_iter().for_each(|it| self.assertion_failed(it));
        has_failed
    }

    fn assertion_failed(&mut self, failed: Failed) {
        let Failed { kind, node, .. } = failed;

        let what = if kind == AssertionKind::Unreachable {
            "unreachable code was reached"
        } else {
            "assertion failed"
        };
        let who = node.map_or("a test command".to_owned(), |node| {
            self.plan.settings.label(node)
        });
        let place = if failed.location.is_empty() {
            String::new()
        } else {
            format!(" in {}", shown(&failed.location))
        };
        let when = match failed.at_us {
            _ if self.phase == Phase::Shutdown => "in the shutdown after the run".to_owned(),
            0 => "before the first fault".to_owned(),
            at_us => format!("at {:.3} s", at_us as f64 / 1e6),
        };
        let mut sentences = vec![
            format!("{what}: {}", shown(&failed.message)),
            format!("{kind}{place}, reported by {who} {when}."),
        ];
        if let Some(details) = &failed.details {
            sentences.push(format!("Details: {}", shown(details)));
        }
        self.violate(&failed.message, node, sentences);
    }

    /// Records a failed assertion or test command, which ends the run.
    pub(super) fn violate(
        &mut self,
        assertion: &str,
        node: Option<NodeId>,
        sentences: Vec<String>,
    ) {
        let verdict = invalid(&assertion_name(assertion), Vec::from_iter(node), sentences);
        if self.phase == Phase::Run {
            self.failure = Some(verdict.clone());
        }

        let message = assertion.to_owned();
        self.violations
            .add(self.phase, Violation::Assertion { message, verdict });
    }

    /// Waits until a program has said that the setup is complete, if one is expected to.
    pub(super) fn wait_for_setup(&mut self, stop: &dyn Fn() -> bool) {
        let table = &self.plan.settings.tables.template;
        let is_demanded = table.wait_for_setup == Some(true);
        let is_likely = self
            .plan
            .settings
            .groups
            .iter()
            .any(|it| it.container.is_some() && self.plan.settings.templates.runs_on(&it.name));
        if !table.wait_for_setup.unwrap_or(is_likely) {
            return;
        }

        let waited_s = table.timeout().as_secs();
        if self.poll_until_set_up(|cluster| cluster.failure.is_some() || stop())
            || self.failure.is_some()
        {
            return;
        }
        if is_demanded {
            self.failure = Some(failed(format!(
                "no program sent antithesis_setup within {waited_s} s; if it needs longer, raise template.timeout_ms"
            )));
        } else {
            self.evidence.omit(Omission::SetupNotReported { waited_s });
        }
    }

    /// Returns whether the end of the setup is reported within the timeout.
    fn poll_until_set_up(&mut self, gives_up: impl Fn(&Self) -> bool) -> bool {
        let deadline = Instant::now() + self.plan.settings.tables.template.timeout();
        self.poll_assertions();
        while !self.channels.received.is_set_up && !gives_up(self) && Instant::now() < deadline {
            std::thread::sleep(TICK);
            self.poll_nodes();
            self.poll_assertions();
        }
        self.channels.received.is_set_up
    }

    /// Withdraws the failure of a run that began without the end of the setup, if that turns out to come late.
    pub(crate) fn await_late_setup(&mut self, stop: &dyn Fn() -> bool) {
        let waited_s = self.plan.settings.tables.template.timeout().as_secs();
        // A failure that is being shrunk has passed this check.
        if self.violations.first_assertion().is_none()
            || given_script(self.plan.time).is_some()
            || !self
                .evidence
                .omissions
                .contains(&Omission::SetupNotReported { waited_s })
        {
            return;
        }

        if self.poll_until_set_up(|_| stop()) {
            self.violations
                .retain(|it| !matches!(it, Violation::Assertion { .. }));
            self.failure = Some(failed(format!(
                "the setup took more than {waited_s} s, so the test commands began too early; raise template.timeout_ms"
            )));
        } else if let Some(failure) = self.violations.first_assertion() {
            let advice = "No program sent antithesis_setup. If the setup was still running, raise template.timeout_ms.";
            failure.sentences.push(advice.to_owned());
        }
    }

    /// Lets the Python SDK of each kind of container list its assertions. Unlike the others, it declares none by itself.
    pub(super) fn declare_catalogs(&mut self) {
        for group in &self.plan.settings.groups {
            let Some(container) = &group.container else {
                continue;
            };
            let mut names = container.list(Path::new(CATALOG));
            let templates = &self.plan.settings.templates;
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
                log: self.log("catalog"),
                ..self.nodes[group.nodes.start].start.clone()
            };

            // Folders may be those of another language, so then a failure means nothing.
            let has_failed = has_sources && start.run(CATALOG_TIMEOUT).is_err();
            if has_failed && names.iter().any(|name| name.ends_with(".py")) {
                let group = group.name.clone();
                self.evidence.omit(Omission::CatalogUnread { group });
            }
        }
    }

    /// Returns a round that ends all current faults, if a time without faults has just begun.
    pub(super) fn calming(&mut self) -> Option<Vec<(u64, Fault)>> {
        let (now_us, until_us) = (self.now_us(), self.channels.received.quiet_until_us);
        if std::mem::replace(&mut self.calmed_until_us, until_us) == until_us {
            return None;
        }

        let mut ends = Vec::new();
        for (_, fault) in self.run_log.injected() {
            ends.retain(|end| end != fault);
            ends.extend(fault.remedy().filter(|end| !ends.contains(end)));
        }
        let nodes = || NodeId::all(self.nodes.len()).collect::<BTreeSet<_>>();
        ends.extend([
            Fault::Resume { nodes: nodes() },
            Fault::Restart { nodes: nodes() },
        ]);
        Some(ends.into_iter().map(|end| (now_us, end)).collect())
    }
}
