//! The settings of an audit, as a subject file and flags of `tribunal audit`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::json;
use tribunal_histories::SortedMap;
use tribunal_simulator::testing::seeds::Seeds;

/// The additional time that a client has to report its own timeout, before it is replaced.
const GRACE: Duration = Duration::from_millis(100);

/// The length of the search, unless the test or the environment says otherwise.
const USUAL_BUDGET: Duration = Duration::from_secs(60);

/// All settings that do not depend on the types of the `Spec`.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) program: PathBuf,
    pub(super) nodes: usize,
    pub(super) arguments: Vec<String>,
    pub(super) environment: SortedMap<String, String>,
    pub(super) ports: Vec<String>,
    pub(super) survives: Vec<String>,
    pub(super) timeout: Duration,
    pub(super) tables: Vec<String>,
    /// The values of flags, by their names.
    pub(super) flags: SortedMap<&'static str, String>,
    pub(super) more_flags: Vec<String>,
}

/// Protects the braces of a text that has no placeholders.
pub(super) fn literal(text: &str) -> String {
    text.replace('{', "{{").replace('}', "}}")
}

impl Settings {
    pub(super) fn new(program: PathBuf) -> Self {
        Self {
            program,
            nodes: 3,
            arguments: Vec::new(),
            environment: SortedMap::new(),
            ports: vec!["client".to_owned()],
            survives: Vec::new(),
            timeout: Duration::from_secs(5),
            tables: Vec::new(),
            flags: SortedMap::new(),
            more_flags: Vec::new(),
        }
    }

    /// Returns the subject file. A relative path of the program begins at `package`.
    pub(super) fn file(&self, package: &Path, client: &[String]) -> String {
        // A bare name is looked up in the `PATH`.
        let program = match self.program.components().count() {
            1 => self.program.clone(),
            _ => package.join(&self.program),
        };
        let name = program.file_stem().unwrap_or_default().to_string_lossy();
        let mut command = vec![literal(&program.to_string_lossy())];
        command.extend_from_slice(&self.arguments);

        // Strings and their lists are the same in JSON and TOML.
        let mut lines = vec![
            format!("name = {}", json!(name)),
            format!("nodes = {}", self.nodes),
            "[client]".to_owned(),
            format!("command = {}", json!(client)),
            format!("timeout_ms = {}", (self.timeout + GRACE).as_millis()),
            "[node]".to_owned(),
            format!("command = {}", json!(command)),
            format!("ports = {}", json!(self.ports)),
            "[node.environment]".to_owned(),
        ];
        for (name, value) in &self.environment {
            lines.push(format!("{} = {}", json!(name), json!(value)));
        }
        if !self.survives.is_empty() {
            lines.push(format!("[faults]\nsurvives = {}", json!(self.survives)));
        }
        lines.extend_from_slice(&self.tables);
        lines.join("\n") + "\n"
    }

    /// Returns the arguments of `tribunal`. The subject file and the results are in `folder`.
    pub(super) fn command_line(&self, file: &Path, folder: &Path, seeds: &Seeds) -> Vec<String> {
        let mut flags = self.flags.clone();
        flags.insert("workload", tribunal_simulator::calls::NAME.to_owned());
        flags.insert("nodes", self.nodes.to_string());
        flags.insert("out-dir", folder.display().to_string());
        flags.insert("message-format", "human".to_owned());
        flags.insert("shrink-runs", "24".to_owned());
        let has_runs =
            flags.contains_key("runs") || self.more_flags.iter().any(|it| it.starts_with("--runs"));
        match (seeds.single(), &seeds.range) {
            (Some(seed), _) => flags.insert("seed", seed.to_string()),
            (_, Some(range)) if range.end == u64::MAX => {
                flags.insert("seeds", format!("{}..", range.start))
            }
            (_, Some(range)) => flags.insert("seeds", format!("{range:?}")),
            (_, None) => flags.insert("seeds", "0..".to_owned()),
        };
        if let Some(budget) = seeds
            .budget
            .or((seeds.range.is_none() && !has_runs).then_some(USUAL_BUDGET))
        {
            flags.insert("budget", budget.as_secs_f64().to_string());
        }

        let file = file.display().to_string();
        let mut words = Vec::from(["audit", "file", &file, "--virtual-time"].map(str::to_owned));
        let is_overridden = |name: &str| {
            let mut own = self.more_flags.iter();
            own.any(|word| word.split('=').next() == Some(&format!("--{name}")))
        };
        for (name, value) in flags.iter().filter(|(name, _)| !is_overridden(name)) {
            words.push(format!("--{name}={value}"));
        }
        words.extend_from_slice(&self.more_flags);
        words
    }
}
