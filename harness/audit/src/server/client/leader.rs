//! The built-in client as the `[leader]` program. It asks each node in turn, and prints the names of those that lead:
//!
//! ```text
//! [leader]
//! request = ["GET", "/status"]
//! when = "reply.role == leader"
//! ```
//!
//! Without that table, it sends the statement `leader` of a SQL database.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Duration;

use anyhow::Context;
use serde_json::Value as Json;

#[cfg(feature = "databases")]
use super::database_client::Target;
use super::request::Template;
#[cfg(feature = "databases")]
use super::sql::SqlClient;
use super::{Client, Error};
use crate::config::reply::{Condition, Reply};
use crate::config::tables::Tables;

/// The argument in place of a workload. The placeholders of all nodes follow it, one node after another.
pub(crate) const WATCH: &str = "--leader";

const PAUSE: Duration = Duration::from_millis(200);
pub(super) const TIMEOUT: Duration = Duration::from_millis(300);

/// Prints a line whenever the leaders change. `variables` has the list of nodes, and then their placeholders.
pub(super) fn watch(tables: &Tables, variables: &[String]) -> anyhow::Result<()> {
    let (nodes, variables) = variables
        .split_first()
        .context("the list of nodes is missing")?;
    let nodes = Vec::from_iter(nodes.split(','));
    let count = variables.len() / nodes.len();
    let variables = (0..nodes.len()).map(|index| &variables[index * count..][..count]);

    #[cfg(feature = "databases")]
    if tables.leader.is_none() {
        let targets = variables.map(|it| Target::new(tables, WATCH, it));
        let targets = targets
            .collect::<Result<Vec<_>, _>>()
            .map_err(anyhow::Error::msg)?;
        let clients = targets.iter().map(SqlClient::new);
        let mut clients = clients
            .collect::<Result<Vec<_>, _>>()
            .map_err(anyhow::Error::msg)?;
        return poll(&nodes, |index| clients[index].leads());
    }

    let table = tables
        .leader
        .as_ref()
        .context("[leader] is missing")?
        .get_ref();
    let (request, when) = table
        .request
        .as_ref()
        .zip(table.when.as_ref())
        .context("[leader] has no request")?;
    let condition = Condition::parse(when.get_ref()).map_err(anyhow::Error::msg)?;
    let template = Template {
        words: request,
        headers: &BTreeMap::new(),
        body: &table.body,
        is_form: false,
    };

    let mut clients = Vec::from_iter(variables.map(|it| Client::new(tables, WATCH, it)));
    poll(&nodes, |index| {
        match clients[index].send(&template, &Json::Null, &|_| false) {
            Ok(Reply::Success(reply)) => condition.holds(&reply),
            Ok(Reply::Error(text)) | Err(Error { text, .. }) => Err(text),
        }
    })
}

fn poll(
    nodes: &[&str],
    mut leads: impl FnMut(usize) -> Result<bool, String>,
) -> anyhow::Result<()> {
    let mut last_errors = vec![String::new(); nodes.len()];
    let mut known = None;
    loop {
        let mut leaders = Vec::new();
        for (index, (node, last_error)) in nodes.iter().zip(&mut last_errors).enumerate() {
            match leads(index) {
                Ok(true) => leaders.push(*node),
                Err(why) if why != *last_error => {
                    writeln!(io::stderr(), "{node}: {why}")?;
                    *last_error = why;
                }
                _ => {}
            }
        }
        if known.as_ref() != Some(&leaders) {
            writeln!(io::stdout(), "{}", leaders.join(" "))?;
            known = Some(leaders);
        }
        std::thread::sleep(PAUSE);
    }
}
