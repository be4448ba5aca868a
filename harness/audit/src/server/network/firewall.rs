//! Partitions between remote hosts: each host drops the packets from the hosts that it is cut off from.
//!
//! When n1 (10.0.0.1) is cut off from n2 and n3, the machines of n2 and n3 get this table, and that of n1 one with their
//! addresses:
//!
//! ```text
//! table ip tribunal {
//!   chain input { type filter hook input priority -10; ip saddr { 10.0.0.1 } counter drop; };
//! }
//! ```
//!
//! A shell on each machine removes the table when the audit has ended, however it did.

use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use tribunal_engine::nemesis::Grudge;
use tribunal_histories::{NodeId, SortedMap};

use crate::server::process::remote::{RemoteHost, TIMEOUT, tell};

/// Removes the table, if there is one.
const CLEAR: &str = "nft delete table ip tribunal 2>/dev/null; true";

/// The machines of nodes, the first for n1.
#[derive(Debug)]
pub(crate) struct Firewall {
    hosts: Vec<RemoteHost>,
    /// The shells that remove the tables when their standard input closes.
    guards: Vec<Child>,
}

impl Firewall {
    /// Clears old rules on each host, and starts its guard.
    ///
    /// # Errors
    /// If a host cannot be reached.
    pub(crate) fn start(hosts: Vec<RemoteHost>) -> Result<Self, String> {
        let guards = hosts.iter().map(|host| {
            host.run(CLEAR)?;
            let mut shell = host.shell();
            let spawned = shell.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
            let mut guard = spawned.map_err(|error| format!("{}: {error}", host.name))?;
            // It outlives the shell, which may be killed with this program.
            let script = format!("exec 3<&0; setsid sh -c 'cat <&3 >/dev/null; {CLEAR}' & wait");
            tell(&mut guard, &script).map_err(|error| format!("{}: {error}", host.name))?;
            Ok(guard)
        });
        let guards = guards.collect::<Result<_, String>>()?;
        Ok(Self { hosts, guards })
    }

    /// Cuts exactly these links.
    ///
    /// # Errors
    /// If the rules of a host cannot be updated.
    pub(crate) fn cut(&self, grudge: &Grudge) -> Result<(), String> {
        let mut dropped: SortedMap<NodeId, Vec<String>> = SortedMap::new();
        for (at, from) in grudge.links() {
            let address = self.hosts[from.index()].address.to_string();
            dropped.entry(at).or_default().push(address);
        }
        for (host, node) in self.hosts.iter().zip(NodeId::all(self.hosts.len())) {
            let table = dropped.get(&node).map_or(String::new(), |from| {
                let from = from.join(", ");
                format!(
                    "nft 'table ip tribunal {{ chain input {{ type filter hook input priority -10; \
                     ip saddr {{ {from} }} counter drop; }}; }}'"
                )
            });
            host.run(&format!("{CLEAR}\n{table}"))?;
        }
        Ok(())
    }

    /// Returns whether a cut has dropped a packet.
    pub(crate) fn has_dropped(&self) -> bool {
        self.hosts.iter().any(|host| {
            let table = host.run("nft list table ip tribunal 2>/dev/null; true");
            let table = table.unwrap_or_default();
            let mut counts = table.split("counter packets ").skip(1);
            counts.any(|rest| !rest.starts_with("0 "))
        })
    }
}

impl Drop for Firewall {
    fn drop(&mut self) {
        for guard in &mut self.guards {
            guard.stdin = None;
            // It has done its work when it ends. A machine that does not answer is not waited for.
            let deadline = Instant::now() + TIMEOUT;
            while guard.try_wait().is_ok_and(|ended| ended.is_none()) && Instant::now() < deadline {
                std::thread::sleep(Duration::from_millis(5));
            }
        }
    }
}
