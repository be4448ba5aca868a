//! Turns the operations of the built-in workloads into statements.
//!
//! All workloads have one table, with the key in `id`, a copy of it in the indexed column `sk`, and the value in `val`.
//! After two appends to list 3, its row is `(3, 3, '1,2')`. Sets and queues have a row for each element.

use serde_json::{Value as Json, json};

use super::driver::Rows;
use super::errors::SqlError;
use super::transaction::Transaction;

/// The states of an element.
const NEW: &str = "new";
const TAKEN: &str = "taken";

/// Returns the statements of a workload, apart from `insert` and `delete`. The first only reads.
pub(super) fn statements_of(workload: &str) -> &'static [&'static str] {
    match workload {
        "txn-list-append" | "append" => &["read", "append"],
        "txn-rw-register" | "long-fork" => &["read", "write"],
        "set" => &["read_keys"],
        "queue" => &["read_keys", "dequeue", "cas"],
        "bank" => &["read_balances", "transfer"],
        _ => &["read", "write", "cas"],
    }
}

impl Transaction<'_> {
    /// Performs an operation, and returns its result.
    pub(super) fn perform(&mut self, call: &Json) -> Result<Json, SqlError> {
        let dialect = self.dialect;
        let key = dialect.key(&call["key"]);
        let value = &call["value"];

        match (call["f"].as_str().unwrap_or_default(), dialect.workload()) {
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
            ("add" | "enqueue", _) => self.insert(&dialect.key(value), &NEW.into())?,
            ("delete", _) => self.delete(&call["key"])?,
            ("cas", _) => self.compare_and_set(&key, &value[0], &value[1])?,
            ("transfer", _) => self.transfer(value)?,
            (name, _) => {
                return Err(SqlError::Settings(format!(
                    "the SQL client has no operation `{name}`"
                )));
            }
        }
        Ok(Json::Null)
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
        let rows = self.query("read", &[("key", key)])?;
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

    fn upsert(&mut self, statement: &str, key: &str, value: &Json) -> Result<(), SqlError> {
        if self.execute(
            statement,
            &[("key", key), ("value", &self.dialect.value(value))],
        )? == 0
        {
            self.insert(key, value)?;
        }
        Ok(())
    }

    fn compare_and_set(&mut self, key: &str, old: &Json, new: &Json) -> Result<(), SqlError> {
        let [old, new] = [old, new].map(|it| self.dialect.value(it));
        if self.execute("cas", &[("key", key), ("old", &old), ("value", &new)])? == 0 {
            return Err(SqlError::Refused("the value differs"));
        }
        Ok(())
    }

    fn transfer(&mut self, transfer: &Json) -> Result<(), SqlError> {
        let amount = transfer["amount"].as_i64().unwrap_or_default();
        for (account, change) in [("from", -amount), ("to", amount)] {
            let key = self.dialect.key(&transfer[account]);
            if self.execute("transfer", &[("key", &key), ("value", &change.to_string())])? == 0 {
                return Err(SqlError::Refused("the balance is too low"));
            }
        }
        Ok(())
    }

    pub(super) fn delete(&mut self, key: &Json) -> Result<(), SqlError> {
        self.execute("delete", &[("key", &self.dialect.key(key))])
            .map(drop)
    }

    fn dequeue(&mut self) -> Result<Json, SqlError> {
        let element = first_column(&self.query("dequeue", &[])?)
            .into_iter()
            .next();
        if let Some(element) = &element {
            self.compare_and_set(&self.dialect.key(element), &NEW.into(), &TAKEN.into())?;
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
        json!({ "rows": values })
    } else {
        values.pop().unwrap_or_default()
    }
}
