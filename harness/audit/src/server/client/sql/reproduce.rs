//! Runs the script of a counterexample, one statement at a time, and compares the results with those of the audit.
//!
//! If a result differs, statements that overlapped in the audit may be in the wrong order. Some of those before the
//! difference get new points of time, and the change stays unless the script then fails earlier.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::{Duration, Instant};

use tribunal_engine::plan::stream::Stream;

use super::dialect::Dialect;
use super::driver::Connection;
use super::errors::SqlError;
use super::setup::Setup;
use super::transaction::describe;
use crate::server::client::database_client::Target;
use crate::server::client::error::SetupError;
use crate::sql_script::{Block, Script, Step, Trial};
use crate::statement_log::{NO_ROWS, as_remark};

/// Limits on the orders that are tried.
const ORDERS_MAX: usize = 300;
const SEARCH_MAX: Duration = Duration::from_secs(4);

/// A statement that takes longer is waiting for a lock, which no other session will release.
const BLOCKED_AFTER: Duration = Duration::from_secs(1);

pub(in super::super) fn reproduce(target: &Target<'_>) -> Result<(), SetupError> {
    let folder = &target.options.folder;
    let unreadable = |error: std::io::Error| SetupError::Permanent(error.to_string());
    let mut script = Script::read(folder).map_err(unreadable)?;
    let dialect = Dialect::new(target);
    let setup = Setup { dialect: &dialect };

    let searched = Runner {
        setup: &setup,
        sessions: BTreeMap::new(),
    }
    .reproduce(&mut script);
    setup.drop_table()?;
    script.trial = searched?;
    script.write(folder).map_err(unreadable)
}

/// The first result that differs.
struct Difference {
    block: usize,
    /// The number of results before it.
    matches: usize,
    description: String,
}

struct Runner<'a> {
    setup: &'a Setup<'a>,
    sessions: BTreeMap<usize, Connection>,
}

impl Runner<'_> {
    fn reproduce(mut self, script: &mut Script) -> Result<Trial, SetupError> {
        let trial = self.search(script)?;
        if trial == Trial::Reproduced {
            self.shrink(script)?;
        }
        Ok(trial)
    }

    /// Removes transactions, for as long as the others keep their results and their anomaly.
    fn shrink(&mut self, script: &mut Script) -> Result<(), SetupError> {
        let (began, mut end) = (Instant::now(), script.blocks.len());
        for sessions in script
            .subsets
            .iter()
            .take_while(|_| began.elapsed() < SEARCH_MAX)
        {
            let (rows, blocks) = script.only(sessions);
            if self.run(&rows, &blocks)?.is_none() {
                (script.rows, script.blocks) = (rows, blocks);
                return Ok(());
            }
        }

        while let Some(other) = script.blocks[..end].iter().rposition(|it| it.session == 0) {
            if began.elapsed() > SEARCH_MAX {
                break;
            }
            end = other;
            let blocks = script.without_block(other);
            if self.run(&script.rows, &blocks)?.is_none() {
                end = blocks.len();
                script.blocks = blocks;
            }
        }
        Ok(())
    }

    /// Leaves the script in the order that has come closest.
    fn search(&mut self, script: &mut Script) -> Result<Trial, SetupError> {
        self.send(&script.setup)?;
        let Some(mut closest) = self.run(&script.rows, &script.blocks)? else {
            return Ok(Trial::Reproduced);
        };

        let (began, mut draw) = (Instant::now(), Stream::STATEMENTS.of(0));
        for _ in (0..ORDERS_MAX).take_while(|_| began.elapsed() < SEARCH_MAX) {
            let mut blocks = script.blocks.clone();
            let Block { session, span, .. } = blocks[closest.block];
            // A result may depend on the snapshot of the transaction's first statement.
            let own = blocks
                .iter()
                .filter(|it| it.session == session && session > 0);
            let since = if draw.index(2) == 0 {
                span.0
            } else {
                own.fold(span.0, |since, it| since.min(it.span.0))
            };
            for block in blocks
                .iter_mut()
                .filter(|it| it.span.0 <= span.1 && since <= it.span.1)
            {
                let (first, last) = block.span;
                block.point = [
                    block.point,
                    first,
                    last,
                    first + draw.index(last - first + 1),
                ][draw.index(6).saturating_sub(2)];
            }
            if blocks.is_sorted_by_key(|it| it.point) {
                continue;
            }

            blocks.sort_by_key(|it| it.point);
            match self.run(&script.rows, &blocks)? {
                Some(difference) if difference.matches < closest.matches => {}
                Some(difference) => (closest, script.blocks) = (difference, blocks),
                None => {
                    script.blocks = blocks;
                    return Ok(Trial::Reproduced);
                }
            }
        }
        Ok(Trial::Differed(closest.description))
    }

    fn session(&mut self, number: usize) -> Result<&mut Connection, SetupError> {
        Ok(match self.sessions.entry(number) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(self.setup.connect()?),
        })
    }

    fn send(&mut self, statements: &[String]) -> Result<(), SetupError> {
        let timeout = self.setup.dialect.target.timeout();
        let session = self.session(0)?;
        session.timeout = timeout;
        statements
            .iter()
            .try_for_each(|sql| session.execute(sql).map(drop))
            .map_err(|error| SetupError::Permanent(error.to_string()))
    }

    /// Runs the blocks from the starting rows.
    fn run(&mut self, rows: &[String], blocks: &[Block]) -> Result<Option<Difference>, SetupError> {
        self.sessions
            .retain(|_, session| session.execute("ROLLBACK").is_ok());
        self.send(&[format!(
            "DELETE FROM {}",
            self.setup.dialect.target.options.table
        )])?;
        self.send(rows)?;

        let mut matches = 0;
        for (index, block) in blocks.iter().enumerate() {
            for step in &block.steps {
                let got = match perform(self.session(block.session)?, step) {
                    Ok(result) if !step.has_failed && result == step.expected => {
                        matches += usize::from(result.is_some());
                        continue;
                    }
                    Ok(result) => result.unwrap_or_else(|| "a row".to_owned()),
                    Err(SqlError::Server { .. }) if step.has_failed => continue,
                    Err(error @ SqlError::Server { .. }) => error.to_string(),
                    Err(error) => {
                        self.sessions.clear();
                        error.to_string()
                    }
                };

                let description =
                    format!("T{} got: {got}", step.shown.transaction.unwrap_or_default());
                return Ok(Some(Difference {
                    block: index,
                    matches,
                    description,
                }));
            }
        }
        Ok(None)
    }
}

/// Returns the result of a step as the statement log would show it.
fn perform(session: &mut Connection, step: &Step) -> Result<Option<String>, SqlError> {
    session.timeout = Some(BLOCKED_AFTER);
    if step.is_query {
        return Ok(Some(
            as_remark(&describe(&session.query(&step.shown.sql)?)).into_owned(),
        ));
    }
    let rows = session.execute(&step.shown.sql)?;
    Ok((rows == 0 && step.counts_rows).then(|| NO_ROWS.to_owned()))
}
