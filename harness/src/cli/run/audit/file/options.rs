//! Converts between the flags of `tribunal audit file` and the options of an audit.

use tribunal_audit::embedded;
use tribunal_audit::server::Options;
use tribunal_session::options::{SeedOptions, VerdictOptions};

use super::Args;

impl From<Args> for Options {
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
            load: args.load,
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
            test: embedded::host(),
        }
    }
}

impl From<Options> for Args {
    fn from(options: Options) -> Self {
        Self {
            file: options.file,
            workload: options.workload,
            nodes: options.nodes,
            faults: options.faults,
            schedule_from: options.schedule_from,
            self_test: options.self_test,
            network: options.network,
            pcap: options.pcap,
            load: options.load,
            isolation: options.isolation,
            replica: options.replica,
            rate: options.rate,
            time_limit: options.time_limit,
            set: options.set,
            image: options.image,
            max_image_size: options.max_image_size,
            template: options.template,
            real_time: options.real_time,
            virtual_time: options.virtual_time,
            corpus: options.corpus,
            without: options.without,
            without_evidence: options.without_evidence,
            has_accepted_failures: options.has_accepted_failures,
            run_timeout: options.run_timeout,
            jobs: options.jobs,
            has_default_faults: options.has_default_faults,
            has_default_rate: options.has_default_rate,
            isolation_of_level: options.isolation_of_level,
            seeds: SeedOptions::default(),
            answer: VerdictOptions::default(),
        }
    }
}
