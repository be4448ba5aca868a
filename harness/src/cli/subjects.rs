//! Reads the subjects of a command before it runs, because they say which of its parameters are secrets.

use tribunal_audit::Sources;

use super::investigate::replay;
use super::run::audit::{self, AuditPlan};
use super::{CliCommand, Resolved};

/// Reads the subjects whose parameters a command sets, and so learns which of those are secrets. Returns `None` if it sets
/// none, and otherwise the files that an audit need not read again.
pub(super) fn learn_secrets(command: &CliCommand, resolved: &Resolved) -> Option<Sources> {
    match command {
        CliCommand::Audit(audit::Args {
            plan: AuditPlan::File(args),
        }) if !args.options.set.is_empty() => {
            args.options.learn_secrets();
            return Some(args.options.sources.clone());
        }
        CliCommand::Replay(args) if resolved.is_typed("set") => replay::learn_secrets(args),
        CliCommand::Campaign(args) => args.learn_secrets(resolved)?,
        _ => return None,
    }
    Some(Sources::default())
}
