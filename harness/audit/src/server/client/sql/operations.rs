//! Turns the operations of the built-in workloads into statements.
//!
//! All workloads have one table, with the key in `id`, a copy of it in the indexed column `sk`, and the value in `val`.
//! After two appends to list 3, its row is `(3, 3, '1,2')`. Sets and queues have a row for each element.

use serde_json::{Value as Json, json};

use super::driver::Rows;
use super::errors::SqlError;
use super::transaction::{Reads, Transaction};
use crate::server::client::results::Defect;
use crate::statement_log::Mark;

/// Each variation is used by about one in so many steps.
const VARIED_ONCE_IN: usize = 8;

/// The states of an element.
const NEW: &str = "new";
const TAKEN: &str = "taken";

/// Returns the statements of a workload, apart from `insert` and `delete`. The first only reads.
pub(super) fn statements_of(workload: &str) -> &'static [&'static str] {
    match workload {
        "txn-list-append" | "append" => &["read", "append"],
        "txn-rw-register" | "txn-phantoms" | "long-fork" => &["read", "write"],
        "set" => &["read_keys"],
        "queue" => &["read_keys", "dequeue", "cas"],
        "bank" => &["read_balances", "transfer"],
        _ => &["read", "write", "cas"],
    }
}

impl Transaction<'_> {
    /// Performs an operation, and returns its result. That of a compare-and-set is whether it has found its value.
    pub(super) fn perform(&mut self, call: &Json) -> Result<Json, SqlError> {
        let dialect = self.dialect;
        let key = dialect.key(&call["key"]);
        let value = &call["value"];

        let function = call["f"].as_str().unwrap_or_default();
        if matches!(
            (function, dialect.workload()),
            ("read", "set" | "bank") | ("drain" | "dequeue", _)
        ) {
            self.log.mark(&Mark::Scan);
        }

        match (function, dialect.workload()) {
            ("txn", _) => {
                return value
                    .as_array()
                    .into_iter()
                    .flatten()
                    .map(|it| self.step(it))
                    .collect();
            }
            ("read", "set") | ("drain", _) => {
                return Ok(first_column(&self.query("read_keys", &[])?).into());
            }
            ("read", "bank") => return self.read_balances(),
            ("read", _) => return self.read(&key),
            ("dequeue", _) => return self.dequeue(),

            (name @ ("write" | "append"), _) => self.upsert(name, &key, value)?,
            ("add" | "enqueue", _) => {
                self.log
                    .mark(&Mark::Write(dialect.key(value), dialect.value(&NEW.into())));
                self.insert(&dialect.key(value), &NEW.into())?;
            }
            ("delete", _) => self.delete(&call["key"])?,
            ("cas", _) => return Ok(self.compare_and_set(&key, &value[0], &value[1])?.into()),
            ("transfer", _) => self.transfer(value)?,
            (name, _) => {
                return Err(SqlError::Settings(format!(
                    "the SQL client has no operation `{name}`"
                )));
            }
        }
        Ok(Json::Null)
    }

    /// Looks up the value that a transaction will confirm. Call this before `begin`.
    ///
    /// A missing lock shows only if no other step locks that row, and mostly if the transaction writes another one.
    /// That write must not search for its row, because a search locks a whole page of the index. So it is an upsert,
    /// which is the first form.
    pub(super) fn guess(&mut self, steps: &Json) -> Result<(), SqlError> {
        let steps = steps.as_array().map_or(&[][..], Vec::as_slice);
        let is_alone = |key: &Json| steps.iter().filter(|step| step[1] == *key).count() == 1;
        let Some(read) = steps
            .iter()
            .find(|step| step[0] == "r" && is_alone(&step[1]))
        else {
            return Ok(());
        };

        let writes = steps.iter().any(|step| step[0] != "r");
        if self.reads != Reads::Any
            || !self.dialect.has("unique_index")
            || !self.varies("confirm", if writes { 1 } else { VARIED_ONCE_IN })
        {
            return Ok(());
        }

        let key = self.dialect.key(&read[1]);
        let rows = self.connection.query(
            &self
                .dialect
                .fill(&self.dialect.statements.forms("read")[0], &[("key", &key)])?,
        )?;
        if let Some(value) = rows.first().and_then(|row| column(row, 0)) {
            self.reads = Reads::Confirming {
                key,
                value: value.to_owned(),
            };
            self.uses_first_forms = writes;
        }
        Ok(())
    }

    /// Performs a step of a transaction, such as `["r", 3, null]`, and returns it with its result.
    fn step(&mut self, step: &Json) -> Result<Json, SqlError> {
        let key = self.dialect.key(&step[1]);
        let mut done = step.clone();
        match step[0].as_str() {
            Some("r") => done[2] = self.read(&key)?,
            Some("append") => self.upsert("append", &key, &step[2])?,
            _ => self.upsert("write", &key, &step[2])?,
        }
        Ok(done)
    }

    fn read(&mut self, key: &str) -> Result<Json, SqlError> {
        self.log.mark(&Mark::Read(key.to_owned()));
        let rows = match self.reads.clone() {
            Reads::Confirming {
                key: guessed,
                value,
            } if guessed == key => {
                self.reads = Reads::Any;
                return match self.execute(
                    "confirm",
                    &[("key", key), ("value", &self.dialect.value(&parse(&value)))],
                )? {
                    0 => Ok(parse(&value)),
                    _ => Err(SqlError::Refused("the row is missing")),
                };
            }
            // In `txn-phantoms`, every row has the value 1.
            Reads::Any if self.varies("touch", VARIED_ONCE_IN) => {
                return Ok(json!(
                    Some(self.execute("touch", &[("key", key)])?).filter(|it| *it > 0)
                ));
            }
            Reads::Latest => self.query("read_latest", &[("key", key)])?,
            _ => self.query("read", &[("key", key)])?,
        };

        if !statements_of(self.dialect.workload()).contains(&"append") {
            return Ok(single(first_column(&rows)));
        }

        let lists = rows
            .iter()
            .map(|row| column(row, 0).map_or(Json::Null, |it| it.split(',').map(parse).collect()));
        Ok(single(lists.collect()))
    }

    fn read_balances(&mut self) -> Result<Json, SqlError> {
        let rows = self.query("read_balances", &[])?;
        let balances = serde_json::Map::from_iter(rows.iter().map(|row| {
            (
                column(row, 0).unwrap_or_default().to_owned(),
                column(row, 1).map_or(Json::Null, parse),
            )
        }));

        // A map would hide that an account appears twice.
        Ok(if balances.len() == rows.len() {
            balances.into()
        } else {
            json!(rows)
        })
    }

    fn insert(&mut self, key: &str, value: &Json) -> Result<(), SqlError> {
        self.execute(
            "insert",
            &[("key", key), ("value", &self.dialect.value(value))],
        )
        .map(drop)
    }

    /// Performs a `write` or an `append`, in one of several ways.
    fn upsert(&mut self, statement: &str, key: &str, value: &Json) -> Result<(), SqlError> {
        let literal = self.dialect.value(value);
        let is_append = statement == "append";
        let mark = if is_append { Mark::Append } else { Mark::Write };
        self.log.mark(&mark(key.to_owned(), literal.clone()));

        if self.varies("savepoint", VARIED_ONCE_IN) && self.dialect.has("rollback_to") {
            self.execute("savepoint", &[])?;
            self.update_or_insert(statement, key, &json!(-value.as_i64().unwrap_or(1)))?;
            self.execute("rollback_to", &[])?;
        }

        if self.varies("take", VARIED_ONCE_IN) {
            let taken = self.query("take", &[("key", key)])?;
            let old = taken
                .first()
                .and_then(|row| column(row, 0))
                .filter(|_| is_append);
            return self.insert(
                key,
                &old.map_or_else(|| value.clone(), |old| format!("{old},{value}").into()),
            );
        }
        if self.varies("insert_if_absent", VARIED_ONCE_IN)
            && self.execute("insert_if_absent", &[("key", key), ("value", &literal)])? > 0
        {
            return Ok(());
        }
        self.update_or_insert(statement, key, value)
    }

    fn update_or_insert(
        &mut self,
        statement: &str,
        key: &str,
        value: &Json,
    ) -> Result<(), SqlError> {
        if self.execute(
            statement,
            &[("key", key), ("value", &self.dialect.value(value))],
        )? == 0
        {
            self.insert(key, value)?;
        }
        Ok(())
    }

    fn compare_and_set(&mut self, key: &str, old: &Json, new: &Json) -> Result<bool, SqlError> {
        let [old, new] = [old, new].map(|it| self.dialect.value(it));
        self.log.mark(&Mark::Read(key.to_owned()));

        let is_swapped = self.execute("cas", &[("key", key), ("old", &old), ("value", &new)])? > 0;
        if is_swapped {
            self.log.mark(&Mark::Write(key.to_owned(), new));
        }
        Ok(is_swapped)
    }

    fn transfer(&mut self, transfer: &Json) -> Result<(), SqlError> {
        let amount = transfer["amount"].as_i64().unwrap_or_default();
        for (account, change) in [("from", -amount), ("to", amount)] {
            let key = self.dialect.key(&transfer[account]);
            self.log.mark(&Mark::Add(key.clone(), change));
            if self.execute("transfer", &[("key", &key), ("value", &change.to_string())])? == 0 {
                return Err(SqlError::Refused("the balance is too low"));
            }
        }
        Ok(())
    }

    pub(super) fn delete(&mut self, key: &Json) -> Result<(), SqlError> {
        self.log.mark(&Mark::Delete(self.dialect.key(key)));
        self.execute("delete", &[("key", &self.dialect.key(key))])
            .map(drop)
    }

    fn dequeue(&mut self) -> Result<Json, SqlError> {
        let element = first_column(&self.query("dequeue", &[])?)
            .into_iter()
            .next();
        if let Some(element) = &element
            && !self.compare_and_set(&self.dialect.key(element), &NEW.into(), &TAKEN.into())?
        {
            return Err(SqlError::Refused("another client has claimed the element"));
        }
        Ok(element.unwrap_or_default())
    }
}

fn column(row: &[Option<String>], index: usize) -> Option<&str> {
    row.get(index)?.as_deref()
}

fn first_column(rows: &Rows) -> Vec<Json> {
    rows.iter()
        .map(|row| column(row, 0).map_or(Json::Null, parse))
        .collect()
}

fn parse(text: &str) -> Json {
    text.parse::<i64>().map_or_else(|_| text.into(), Json::from)
}

/// Returns the only value, or null. Several rows for one key give a result of the wrong shape, which the audit reports.
fn single(mut values: Vec<Json>) -> Json {
    if values.len() > 1 {
        json!(Defect::DuplicateRows(values))
    } else {
        values.pop().unwrap_or_default()
    }
}
