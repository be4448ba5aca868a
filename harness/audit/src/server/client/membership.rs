//! The built-in client as a command of `[membership]`. It sends its request once for each line of its input, and
//! answers with a line such as `[0,"n1\nn2"]`: the exit code and the output that a user's command would have had.
//!
//! A list has one member on each line, after its id.

use std::io::{self, Write};

use anyhow::Context;
use serde_json::{Value as Json, json};
use tribunal_engine::plan::declarations::{Effect, Operation, Returns};

use super::{Client, Error};
use crate::config::error::Text;
use crate::config::reply::{ReplyPath, text_of};
use crate::config::tables::Tables;
use crate::config::tables::membership::{ActionTable, LIST};

/// The argument in place of a workload. The name of a table follows it, then the numbers of the member as JSON, and then
/// the placeholders.
pub(crate) const ASK: &str = "--membership";

/// The codes after a request that has certainly had no effect, and after any other error.
pub(crate) const REFUSED: i32 = 3;
const UNKNOWN: i32 = 4;

pub(super) fn ask(tables: &Tables, arguments: &[String]) -> anyhow::Result<()> {
    let ([name, numbers], variables) = arguments
        .split_first_chunk()
        .context("arguments are missing")?;
    let action = tables.membership.as_ref().and_then(|it| it.action(name));
    let (action, operation) = action
        .zip(action.and_then(ActionTable::operation))
        .context("the table has no request")?;

    let declared = if name == LIST {
        Operation::new(LIST, Effect::Read).returning(Returns::Any)
    } else {
        Operation::new(ASK, Effect::Update)
    };

    let mut client = Client::new(tables, ASK, variables);
    let numbers = serde_json::from_str(numbers)?;
    for line in io::stdin().lines() {
        line?;
        let reply = client.request(&operation, &numbers, declared);
        let reply = reply.and_then(|it| client.interpret(&operation, &Json::Null, declared, &it));
        let answer = match reply.and_then(|it| lines(action, &it).map_err(Error::indeterminate)) {
            Ok(lines) => (0, lines.join("\n")),
            Err(error) if error.is_definite => (REFUSED, error.text),
            Err(error) => (UNKNOWN, error.text),
        };
        io::stdout().write_all(format!("{}\n", json!(answer)).as_bytes())?;
    }
    Ok(())
}

fn lines(action: &ActionTable, reply: &Json) -> Result<Vec<String>, String> {
    let items = |path: Option<&Text>| {
        let part = ReplyPath::parse(path.map_or("reply", |it| it.get_ref()))?.select(reply)?;
        let items = part
            .as_array()
            .map_or(std::slice::from_ref(&part), Vec::as_slice);
        Ok::<_, String>(Vec::from_iter(items.iter().map(text_of)))
    };

    let names = items(action.result.as_ref())?;
    if action.ids.is_none() {
        return Ok(names);
    }
    let ids = items(action.ids.as_ref())?;
    if ids.len() != names.len() {
        return Err(format!(
            "`ids` selects {} items, but `result` selects {}",
            ids.len(),
            names.len()
        ));
    }
    Ok(ids
        .iter()
        .zip(names)
        .map(|(id, name)| format!("{id} {name}"))
        .collect())
}
