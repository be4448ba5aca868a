//! Finds out what this machine offers to an audit. Everything that a plan needs to know about it is a [`Machine`].

use tribunal_engine::plan::nemesis::Capability;
use tribunal_report::exit::Failure;

use super::Audit;
use crate::clock::Clock;
use crate::config::claims::needs_disks;
use crate::platform::namespaces::{Namespaces, entered_because};
use crate::platform::private::PrivateFolder;
use crate::platform::sandbox::Confinement;
use crate::server::{NetworkKind, has_clocks, has_disks, inside};

/// The features that a machine lacks, each with the reason. The default lacks none.
#[derive(Clone, Debug, Default)]
pub struct Machine {
    /// The reason why namespaces are unavailable, so that the nodes use loopback.
    pub no_namespaces: Option<String>,
    /// The reason why disks cannot be mounted in real time.
    pub no_disks: Option<String>,
    /// The reason why clocks cannot be changed in real time.
    pub no_clocks: Option<String>,
    /// The network of the namespaces that this process has entered.
    pub entered: Option<NetworkKind>,
    /// The mechanism that confines programs in real time, if they need one.
    pub confinement: Option<Confinement>,
    pub(crate) private: PrivateFolder,
}

impl Audit {
    /// Chooses virtual or real time. Unless the user chose one, that is virtual time, if nothing prevents it.
    pub fn clock(&self) -> Result<Clock, Failure> {
        let Self {
            options, settings, ..
        } = self;
        let real = |why: &str| Clock::Real(why.to_owned());
        let clock = if options.virtual_time {
            Clock::Virtual
        } else if settings.running_database().is_some() {
            real("the database is already running")
        } else if options.real_time {
            Clock::real_as_asked()
        } else if let Some(why) = entered_because() {
            Clock::Real(why)
        } else if let Some(hosts) = settings.other_machines() {
            Clock::Real(format!("nodes are on remote hosts: {hosts}"))
        } else if options.pcap {
            real("needed for --pcap")
        } else {
            Clock::virtual_if_possible()
        };
        match clock {
            Clock::Real(_) if options.real_time && settings.has_mounts() => Err(Failure::usage(
                "nodes with `volumes` run only in virtual time; remove `--real-time`",
            )),
            Clock::Real(why) if settings.has_containers() => Err(Failure::unavailable(format!(
                "nodes with images need virtual time ({why}); see `tribunal doctor`"
            ))),
            Clock::Real(why) if settings.has_mounts() => Err(Failure::unavailable(format!(
                "nodes with `volumes` need virtual time ({why}); see `tribunal doctor`"
            ))),
            clock => Ok(clock),
        }
    }

    /// Tries out what the audit needs in this kind of time. For a sandbox, addresses or disks in real time, the program
    /// starts again in namespaces of its own, and this function does not return.
    pub fn prepare_machine(&self, clock: &Clock) -> Result<Machine, Failure> {
        self.check_capture(clock)?;
        let Clock::Real(reason) = clock else {
            return Ok(Machine::default());
        };

        let mut machine = Machine {
            entered: inside(),
            ..Machine::default()
        };
        let (network, is_sandbox) = (self.wanted_network(), self.needs_sandbox());
        if network != NetworkKind::Loopback && machine.entered.is_none() {
            machine.no_namespaces = Some(
                Namespaces {
                    network,
                    is_sandbox,
                }
                .enter(reason),
            );
        }
        let network = self.network(&machine)?;
        if is_sandbox {
            machine.confinement = Some(Confinement::enter(reason)?);
        }

        if self.settings.other_machines().is_none() {
            let claimed = self.claimed();
            if needs_disks(&claimed) {
                machine.no_disks = match has_disks() {
                    Err(why) => Some(why),
                    Ok(()) if machine.entered.is_some() => None,
                    Ok(()) if is_sandbox => Some("the sandbox has no namespaces".to_owned()),
                    Ok(()) => Some(Namespaces::open(network).enter(reason)),
                };
            }
            if claimed.contains(&Capability::Clock) {
                machine.no_clocks = has_clocks().err();
            }
        }

        let private = PrivateFolder::create(&self.options.sources);
        machine.private = private.map_err(Failure::cannot("write to", &std::env::temp_dir()))?;
        Ok(machine)
    }

    /// Returns whether real time needs a sandbox: the user has named neither `--real-time` nor servers to reach.
    fn needs_sandbox(&self) -> bool {
        !self.options.real_time
            && self.settings.running_database().is_none()
            && self.settings.other_machines().is_none()
    }

    /// Refuses to capture packets where there are none.
    fn check_capture(&self, clock: &Clock) -> Result<(), Failure> {
        let why = match (self.options.pcap, clock, self.wanted_network()) {
            (false, ..) | (true, Clock::Real(_), NetworkKind::Namespaces) => return Ok(()),
            (true, Clock::Real(_), NetworkKind::Loopback) => {
                "`--pcap` cannot capture packets on loopback; add `--network namespaces`"
            }
            (true, ..) => "`--pcap` cannot capture packets in virtual time; use `--real-time`",
        };
        Err(Failure::usage(why))
    }

    pub(super) fn wanted_network(&self) -> NetworkKind {
        self.options.network.unwrap_or(self.settings.network)
    }

    /// Returns the network that the nodes get on a machine.
    pub(super) fn network(&self, machine: &Machine) -> Result<NetworkKind, Failure> {
        match &machine.no_namespaces {
            None => Ok(machine.entered.unwrap_or(self.wanted_network())),
            Some(why) if self.options.network.is_some() => Err(Failure::unavailable(format!(
                "network namespaces are unavailable: {why}; use `--network loopback`"
            ))),
            Some(_) => Ok(NetworkKind::Loopback),
        }
    }
}
