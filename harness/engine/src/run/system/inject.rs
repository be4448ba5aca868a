//! Turns a fault into calls of the system's interfaces.

use std::collections::BTreeSet;

use super::SystemUnderTest;
use crate::plan::nemesis::{DiskLoss, Fault, Grudge, PacketRates};

/// A fault that the subject does not support.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this system does not support the fault `{fault}`; choose other faults")]
pub struct CannotInject {
    /// The fault.
    pub fault: Fault,
}

/// Injects a fault, or ends one.
///
/// # Errors
///
/// If the system does not support it.
pub fn inject(system: &mut dyn SystemUnderTest, fault: &Fault) -> Result<(), CannotInject> {
    call_interface(system, fault).ok_or_else(|| CannotInject {
        fault: fault.clone(),
    })
}

/// Returns `None` if the system lacks the interface.
fn call_interface(system: &mut dyn SystemUnderTest, fault: &Fault) -> Option<()> {
    match fault {
        Fault::Partition(grudge) => system.as_cut()?.cut(grudge),
        Fault::Heal => system.as_cut()?.cut(&Grudge::default()),

        Fault::Kill {
            nodes,
            loss: DiskLoss::Nothing,
        } => {
            let processes = system.as_kill()?;
            nodes.iter().for_each(|node| processes.kill(*node));
        }
        Fault::Kill { nodes, loss } => {
            let processes = system.as_kill()?;
            nodes.iter().for_each(|node| processes.power_off(*node));

            let disks = system.as_damage()?;
            nodes.iter().for_each(|node| disks.lose(*node, *loss));
        }
        Fault::Restart { nodes } => {
            let processes = system.as_kill()?;
            nodes.iter().for_each(|node| processes.restart(*node));
        }

        Fault::Pause { nodes } => {
            let processes = system.as_pause()?;
            nodes.iter().for_each(|node| processes.pause(*node));
        }
        Fault::Resume { nodes } => {
            let processes = system.as_pause()?;
            nodes.iter().for_each(|node| processes.resume(*node));
        }

        Fault::ClockRate { nodes, rate_ppm } => system.as_set_clock()?.run_at(nodes, *rate_ppm),
        Fault::ClockBump { nodes, ahead_us } => system.as_set_clock()?.bump(nodes, *ahead_us),
        Fault::ClockReset => system.as_set_clock()?.reset(),

        Fault::Packet(rates) => system.as_disturb()?.disturb(*rates),
        Fault::PacketCalm => system.as_disturb()?.disturb(PacketRates::default()),
        // Only the simulator's network makes late copies.
        Fault::Late { .. } | Fault::LateOver => return None,

        Fault::DiskSlow { nodes, delay_us } => system.as_damage()?.slow(nodes, *delay_us),
        Fault::DiskFast => system.as_damage()?.slow(&BTreeSet::new(), 0),
        Fault::DiskFull { nodes } => system.as_damage()?.fill(nodes),
        Fault::DiskSpace => system.as_damage()?.fill(&BTreeSet::new()),

        Fault::Server { fault, nodes } => system.as_server()?.begin(*fault, nodes),
        Fault::ServerEnd(fault) => system.as_server()?.end(*fault),
    }
    Some(())
}
