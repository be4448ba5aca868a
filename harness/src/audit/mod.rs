//! Tests a real binary from a `#[test]`: in virtual time, under faults, against a [`Spec`].
//!
//! The nodes are your unchanged program. The client is a function of the test, which runs on the real tokio. The search,
//! the shrinking and the report are those of `tribunal audit`, and need Linux. The [front page](crate) has an example.
//!
//! The test binary is started again for each run and each client, and runs the test up to the audit. So the code before
//! the audit should be fast, and should not write files. The client function shares no memory with the test.

mod child;
mod client;
mod process;
mod settings;
#[cfg(test)]
mod tests;
mod workload;

use std::fmt;
use std::ops::RangeBounds;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tribunal_checkers::Spec;
use tribunal_simulator::asynchronous::Failed;
use tribunal_simulator::calls::Random;
use tribunal_simulator::testing::regressions::Regressions;
use tribunal_simulator::testing::seeds::Seeds;
use tribunal_simulator::testing::{Failure, SelectFaults, Topic, regressions};

pub use client::Client;
use client::ClientFunction;
use process::{Place, Role};
use settings::Settings;
use workload::Workload;

/// Begins an audit of a program, which is usually `env!("CARGO_BIN_EXE_name")`. `S` is the model that its clients must
/// see.
pub fn audit<S: Spec>(program: impl Into<PathBuf>) -> Audit<S> {
    Audit {
        settings: Settings::new(program.into()),
        seeds: Seeds::default(),
        client: None,
        workload: None,
    }
}

/// The settings of an audit. It needs a [`client`](Self::client) and a [`workload`](Self::workload).
#[must_use = "an audit does nothing until `assert_valid` or `run` is called"]
pub struct Audit<S: Spec> {
    settings: Settings,
    seeds: Seeds,
    client: Option<ClientFunction<S>>,
    workload: Option<Workload<S>>,
}

impl<S: Spec> fmt::Debug for Audit<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Audit")
            .field("settings", &self.settings)
            .field("seeds", &self.seeds)
            .finish_non_exhaustive()
    }
}

fn texts(words: impl IntoIterator<Item = impl AsRef<str>>) -> impl Iterator<Item = String> {
    words.into_iter().map(|word| word.as_ref().to_owned())
}

impl<S: Spec> Audit<S> {
    /// Sets the number of nodes. The default is 3.
    pub fn nodes(mut self, count: usize) -> Self {
        self.settings.nodes = count;
        self
    }

    /// Adds arguments for each node. They may have the placeholders of subject files:
    ///
    /// | placeholder | value |
    /// |---|---|
    /// | `{host}`, `{listen}` | the IP address and the port to listen on |
    /// | `{peers}`, `{all}` | the other nodes, or all nodes, as `HOST:PORT,HOST:PORT` |
    /// | `{node}`, `{index}` | the node's name from `n1`, and its index from 0 |
    /// | `{data}` | its directory, which is also its working directory |
    pub fn args(mut self, arguments: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.settings.arguments.extend(texts(arguments));
        self
    }

    /// Sets an environment variable of each node. The value may have placeholders.
    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.settings.environment.insert(name.into(), value.into());
        self
    }

    /// Names the ports of a node that has several, for placeholders such as `{listen.raft}` and `{peers.raft}`. Clients
    /// use the first.
    pub fn ports(mut self, names: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.settings.ports = texts(names).collect();
        self
    }

    /// Sets the function that performs one operation.
    ///
    /// An error or a timeout means that the operation may or may not have happened, unless it is [`Failed::surely`]. A
    /// panic fails the test.
    pub fn client<F, E>(mut self, call: impl Fn(Client, S::Op) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<S::Ret, E>> + 'static,
        E: Into<Failed>,
    {
        self.client = Some(ClientFunction::Async(Arc::new(move |client, op| {
            let called = call(client, op);
            Box::pin(async move { called.await.map_err(Into::into) })
        })));
        self
    }

    /// Like [`client`](Self::client), for a function that blocks.
    pub fn blocking_client<E: Into<Failed>>(
        mut self,
        call: impl Fn(Client, S::Op) -> Result<S::Ret, E> + Send + Sync + 'static,
    ) -> Self {
        let call = move |client, op| call(client, op).map_err(Into::into);
        self.client = Some(ClientFunction::Blocking(Arc::new(call)));
        self
    }

    /// Sets the number of clients. The default is two for each node, and at least 6.
    pub fn clients(mut self, count: usize) -> Self {
        self.settings.clients = Some(count);
        self
    }

    /// Sets the function that draws an operation. It must depend only on its argument, because several processes call it.
    pub fn workload(mut self, draw: impl Fn(&mut Random) -> S::Op + Send + Sync + 'static) -> Self {
        self.workload = Some(Workload(Arc::new(draw)));
        self
    }

    /// Selects the faults, such as `"partition,kill"`. The default is all that any server should survive, and those of
    /// [`survives`](Self::survives).
    ///
    /// # Panics
    /// If a fault is unknown.
    pub fn faults(mut self, faults: impl SelectFaults) -> Self {
        self.settings.faults = Some(faults.selection().to_string());
        self
    }

    /// Adds optional faults to the default, such as `disk` (power failures) or `clock`. `tribunal help audit` lists all.
    pub fn survives(mut self, faults: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.settings.survives.extend(texts(faults));
        self
    }

    /// Runs these seeds instead of a guided search. `TRIBUNAL_SEED` and `TRIBUNAL_SEEDS` override this.
    pub fn seeds(mut self, seeds: impl RangeBounds<u64>) -> Self {
        self.seeds.set(&seeds);
        self
    }

    /// Makes this many runs. Unlike a [`budget`](Self::budget), that does not depend on the machine's speed or load.
    pub fn runs(mut self, count: u64) -> Self {
        self.settings.runs = Some(count);
        self
    }

    /// Starts no new run after this much wall time. A search has a minute by default. `TRIBUNAL_BUDGET` overrides this.
    pub fn budget(mut self, budget: Duration) -> Self {
        self.seeds.budget = Some(budget);
        self
    }

    /// Sets the virtual time for which each run begins new operations.
    pub fn time_limit(mut self, limit: Duration) -> Self {
        self.settings.time_limit = Some(limit);
        self
    }

    /// Sets the virtual time after which a client gives up an operation. The default is 5 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.settings.timeout = timeout;
        self
    }

    /// Adds tables of a subject file, such as `[health]`, `[leader]` or `[[schedule]]`.
    pub fn tables(mut self, toml: &str) -> Self {
        self.settings.tables.push(toml.to_owned());
        self
    }

    /// Adds flags of `tribunal audit`, such as `["--rate", "200"]`.
    pub fn flags(mut self, flags: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.settings.flags.extend(texts(flags));
        self
    }

    /// Passes even if the runs did not test these topics.
    pub fn accept_untested(mut self, topics: impl IntoIterator<Item = Topic>) -> Self {
        self.settings.accept_untested.extend(topics);
        self
    }

    /// Runs the audit until the first failure.
    ///
    /// # Errors
    /// If a run violates the [`Spec`], a node crashes, the runs prove nothing, or this machine cannot run them.
    pub fn run(&self) -> Result<Audited, Failure> {
        let place = Place::next()?;
        if self.play_role(&place)? {
            return place.stored_outcome();
        }

        let seeds = self.seeds.resolve();
        let outcome = seeds.and_then(|seeds| self.start(&place, &seeds, None));
        place.store(&outcome)?;
        outcome
    }

    /// Runs the failures in `tribunal-regressions.txt`, and then the audit. Adds a new failure to that file.
    ///
    /// # Panics
    /// If [`run`](Self::run) would fail, with the report.
    #[track_caller]
    pub fn assert_valid(&self) {
        let next = Place::next().and_then(|place| Ok((self.play_role(&place)?, place)));
        match next {
            Ok((true, _)) => {}
            Ok((false, place)) => {
                regressions::assert_valid(&self.seeds, &|seeds, kept| {
                    self.start(&place, seeds, kept).map(drop)
                });
            }
            Err(failure) => panic!("{failure}"),
        }
    }

    fn functions(&self) -> Result<(&ClientFunction<S>, &Workload<S>), Failure> {
        let missing =
            |name| Failure::refused(format!("the audit has no {name}; call `.{name}(…)`"));
        Ok((
            self.client.as_ref().ok_or_else(|| missing("client"))?,
            self.workload.as_ref().ok_or_else(|| missing("workload"))?,
        ))
    }

    /// Never returns in a process that this audit has started. Returns true in one that a later audit has started.
    fn play_role(&self, place: &Place) -> Result<bool, Failure> {
        let Some(role) = Role::of_this_process() else {
            return Ok(false);
        };
        if role.audit != place.audit {
            return Ok(true);
        }

        let (call, workload) = self.functions()?;
        process::finish(&|| match role.words.split_first() {
            Some((first, addresses)) if first == client::ROLE => {
                client::serve(call, workload, addresses, self.settings.timeout)
            }
            _ => place.run_child(workload.install(), &role.words),
        })
    }

    /// Runs the audit in a new process.
    fn start(
        &self,
        place: &Place,
        seeds: &Seeds,
        kept: Option<&Regressions>,
    ) -> Result<Audited, Failure> {
        self.functions()?.1.check()?;
        place.start(&self.settings, seeds, kept)
    }
}

/// The result of a passed audit. It prints as the report of `tribunal audit`.
#[derive(Clone, Debug)]
pub struct Audited {
    runs: u64,
    text: String,
}

impl Audited {
    /// Returns the number of runs.
    pub fn runs(&self) -> u64 {
        self.runs
    }
}

impl fmt::Display for Audited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
