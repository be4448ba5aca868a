//! The parts of a report that only a SQL database has: its isolation levels, and the statements of a counterexample.

use tribunal_engine::judge::evidence::IsolationLevels;
use tribunal_engine::run::events::SqlStatement;

use crate::report::Fact;

pub(crate) const HEADING: &str = "The SQL, in the order in which it was sent:";

pub(crate) fn isolation(levels: &IsolationLevels) -> Fact {
    let names = Vec::from_iter(levels.satisfied.iter().map(ToString::to_string));
    let satisfied = if names.is_empty() {
        "no level".to_owned()
    } else {
        format!("{} and all weaker levels", names.join(", "))
    };

    let requested = levels.requested.as_ref().map(|it| format!("ran at {it}; "));
    let mut text = format!(
        "{}promised {}; satisfies {satisfied}",
        requested.unwrap_or_default(),
        levels.promised
    );

    let is_serializable = names.iter().any(|it| it.ends_with("serializable"));
    if levels.requested.as_deref() == Some("REPEATABLE READ")
        && levels.promised.to_string() == "serializable"
        && !is_serializable
    {
        text += "\nAdya's repeatable read forbids write skew; if the database promises less, say so with --level";
    }
    Fact::new("isolation", text)
}

/// Returns a line that can be pasted into a SQL shell: `/* T1 */ SELECT val FROM t WHERE id = 3; -- 1,2`.
pub(crate) fn line(statement: &SqlStatement) -> String {
    let label = statement
        .transaction
        .map(|number| format!("/* T{number} */ "));
    let mut line = format!("{}{};", label.unwrap_or_default(), statement.sql);
    if !statement.remarks.is_empty() {
        line += &format!(" -- {}", statement.remarks.join("; "));
    }
    line
}
