//! The [stored form](super::super::stored) of the audit of a server.

use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_audit::server::{EvidenceSource, NetworkKind, SqlIsolation, Technique};

use super::super::stored_load::StoredLoad;
use super::Args;
use crate::cli::{AnswerArgs, SeedArgs};

#[derive(Serialize, Deserialize)]
pub(in super::super) struct StoredFile {
    file: PathBuf,
    workload: Vec<String>,
    nodes: Option<usize>,
    faults: String,
    schedule_from: Option<PathBuf>,
    self_test: bool,
    network: Option<NetworkKind>,
    pcap: bool,
    load: StoredLoad,
    isolation: Option<SqlIsolation>,
    replica: Option<String>,
    rate: f64,
    time_limit: Option<Duration>,
    set: Vec<(String, String)>,
    image: Vec<String>,
    max_image_size: Option<usize>,
    template: Vec<String>,
    real_time: bool,
    virtual_time: bool,
    corpus: Option<PathBuf>,
    without: Vec<Technique>,
    without_evidence: Option<EvidenceSource>,
    #[serde(default)]
    has_accepted_failures: bool,
    run_timeout: Duration,
    jobs: Option<u16>,
    has_default_faults: bool,
    has_default_rate: bool,
    isolation_of_level: Option<SqlIsolation>,
}

impl From<Args> for StoredFile {
    fn from(args: Args) -> Self {
        Self {
            file: args.file,
            workload: args.workload,
            nodes: args.nodes,
            faults: args.faults,
            schedule_from: args.schedule_from,
            self_test: args.self_test,
            network: args.network,
            pcap: args.pcap,
            load: args.load.into(),
            isolation: args.isolation,
            replica: args.replica,
            rate: args.rate,
            time_limit: args.time_limit,
            set: args.set,
            image: args.image,
            max_image_size: args.max_image_size,
            template: args.template,
            real_time: args.real_time,
            virtual_time: args.virtual_time,
            corpus: args.corpus,
            without: args.without,
            without_evidence: args.without_evidence,
            has_accepted_failures: args.has_accepted_failures,
            run_timeout: args.run_timeout,
            jobs: args.jobs,
            has_default_faults: args.has_default_faults,
            has_default_rate: args.has_default_rate,
            isolation_of_level: args.isolation_of_level,
        }
    }
}

impl From<StoredFile> for Args {
    fn from(stored: StoredFile) -> Self {
        Self {
            file: stored.file,
            workload: stored.workload,
            nodes: stored.nodes,
            faults: stored.faults,
            schedule_from: stored.schedule_from,
            self_test: stored.self_test,
            network: stored.network,
            pcap: stored.pcap,
            load: stored.load.into(),
            isolation: stored.isolation,
            replica: stored.replica,
            rate: stored.rate,
            time_limit: stored.time_limit,
            set: stored.set,
            image: stored.image,
            max_image_size: stored.max_image_size,
            template: stored.template,
            real_time: stored.real_time,
            virtual_time: stored.virtual_time,
            corpus: stored.corpus,
            without: stored.without,
            without_evidence: stored.without_evidence,
            has_accepted_failures: stored.has_accepted_failures,
            run_timeout: stored.run_timeout,
            jobs: stored.jobs,
            has_default_faults: stored.has_default_faults,
            has_default_rate: stored.has_default_rate,
            isolation_of_level: stored.isolation_of_level,
            seeds: SeedArgs::default(),
            answer: AnswerArgs::default(),
        }
    }
}
