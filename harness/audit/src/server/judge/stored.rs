//! Judges what the nodes have stored, by `[logs]` and by the `dump` of `[events]`.
//!
//! Both write a file of events for each node, such as `n1.events.jsonl`, which `tribunal check` can read too.

use std::path::PathBuf;
use std::time::Duration;

use tribunal_engine::judge::evidence::Evidence;
use tribunal_histories::NodeId;
use tribunal_histories::protocol_events::{Protocol, has_event};

use super::Judge;
use crate::config::tables::LogFormat;
use crate::config::topology::ProcessOwner;
use crate::events::JudgedEvents;
use crate::server::failure::with_log;
use crate::server::logs::redis_cluster::{self, JudgedTables};
use crate::server::logs::{etcd, zookeeper};
use crate::server::plugins::checker::ask;

/// What the nodes' files show.
#[derive(Default)]
pub(super) struct JudgedFiles {
    pub(super) events: JudgedEvents,
    pub(super) tables: Option<JudgedTables>,
    /// The counts of the crashes after which files were compared, and the reasons for skipping others.
    pub(super) crashes: Evidence,
    /// Why they could not be read.
    pub(super) failure: Option<String>,
}

impl Judge<'_> {
    pub(super) fn files(&self) -> JudgedFiles {
        let mut judged = JudgedFiles::default();
        let result = self
            .read_logs(&mut judged)
            .and_then(|()| self.run_dumps(&mut judged));
        judged.failure = result
            .err()
            .map(|why| format!("cannot read the nodes' logs: {why}"));
        judged
    }

    fn read_logs(&self, judged: &mut JudgedFiles) -> Result<(), String> {
        let settings = &self.plan.settings;
        let Some((format, folder)) = settings.tables.logs.first_key_value() else {
            return Ok(());
        };
        let mut folders = Vec::new();
        let nodes = settings
            .served
            .iter()
            .filter(|it| !self.run.unused.contains(**it));
        for node in nodes.clone() {
            let owner = Some(ProcessOwner::Node(*node));
            folders.push(PathBuf::from(self.programs().filled(owner, folder)?));
        }

        let (protocol, dumps) = match format {
            LogFormat::EtcdWal => (
                Protocol::Raft,
                folders.iter().map(|folder| etcd::dump(folder)).collect(),
            ),
            LogFormat::Zookeeper => {
                let spares = settings.first_spares().without(self.run.unused);
                (Protocol::Zab, zookeeper::dump(&folders, spares.len()))
            }
            LogFormat::RedisCluster => {
                judged.tables =
                    Some(redis_cluster::judge(&folders).map_err(|error| error.to_string())?);
                return Ok(());
            }
        };
        let dumps: Vec<String> = dumps.map_err(|error| error.to_string())?;
        self.judge_dumps(protocol, nodes.copied().zip(dumps).collect(), judged)
    }

    fn run_dumps(&self, judged: &mut JudgedFiles) -> Result<(), String> {
        let settings = &self.plan.settings;
        let Some(table) = &settings.tables.events else {
            return Ok(());
        };
        let Some(command) = &table.dump else {
            return Ok(());
        };
        let timeout = Duration::from_millis(*table.timeout_ms.get_ref());

        let dump = |node: NodeId| {
            let start = self.programs().program(
                Some(ProcessOwner::Node(node)),
                command,
                &format!("{node}.dump"),
            )?;
            let dump = ask(&start, &"".into(), timeout).map_err(|why| {
                with_log(vec![format!("the dump of {node} {why}")], &start.log).join("\n")
            })?;
            Ok::<_, String>((node, dump))
        };

        let (mut dumps, mut undumped) = (Vec::new(), 0);
        for group in &settings.groups {
            let results = Vec::from_iter(
                group
                    .ids()
                    .filter(|it| !self.run.unused.contains(*it))
                    .map(dump),
            );
            // Such a group may be a proxy or a worker, which has none of the files that the command reads.
            let has_clients = group.ids().any(|node| settings.served.contains(&node));
            if !has_clients && results.iter().all(Result::is_err) {
                undumped += results.len();
            } else {
                dumps.extend(results.into_iter().collect::<Result<Vec<_>, _>>()?);
            }
        }
        if !dumps.iter().any(|(_, dump)| has_event(dump)) {
            return Err(
                "`dump` printed no event on its standard output; each needs the field `tribunal`"
                    .to_owned(),
            );
        }

        self.judge_dumps(table.protocol, dumps, judged)?;
        judged.events.add_undumped(undumped);
        Ok(())
    }

    fn judge_dumps(
        &self,
        protocol: Protocol,
        dumps: Vec<(NodeId, String)>,
        judged: &mut JudgedFiles,
    ) -> Result<(), String> {
        let mut files = Vec::new();
        for (node, dump) in &dumps {
            let path = self.folder.join(format!("{node}.events.jsonl"));
            tribunal_histories::file::write(&path, dump)
                .map_err(|error| format!("cannot write {}: {error}", path.display()))?;
            files.push((*node, path));
        }
        judged.events = JudgedEvents::of_dumps(protocol, self.plan.nodes, &files)
            .map_err(|error| error.to_string())?;

        if judged.events.is_valid()
            && let Some(violation) = self.judge_crash_copies(protocol, dumps, &mut judged.crashes)
        {
            judged.events.set_violation(violation);
        }
        Ok(())
    }
}
