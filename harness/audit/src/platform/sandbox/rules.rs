//! A sandbox made of Landlock's rules, which needs no privileges.
//!
//! Landlock knows ports, but not hosts. So programs may connect only to the ports that the audit has found free and chosen
//! for them. Any other, such as 6379, could be that of a server on another machine. A seccomp filter refuses the kinds of
//! sockets that the kernel's Landlock does not control: Unix sockets before Linux 7.1, and UDP before 7.2.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::{fs, io};

use landlock::{
    ABI, Access, AccessFs, AccessNet, BitFlags, CompatLevel, Compatible, NetPort, Ruleset,
    RulesetAttr, RulesetCreatedAttr, RulesetError, Scope, path_beneath_rules,
};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule,
};

/// The devices that programs may write to.
const DEVICES: [&str; 7] = [
    "/dev/full",
    "/dev/null",
    "/dev/ptmx",
    "/dev/pts",
    "/dev/random",
    "/dev/urandom",
    "/dev/zero",
];

/// The shared memory of the machine, if it had nothing that programs could damage when the audit began.
static SHARED_MEMORY: LazyLock<Option<&Path>> = LazyLock::new(|| {
    let folder = Path::new("/dev/shm");
    fs::read_dir(folder)
        .ok()?
        .next()
        .is_none()
        .then_some(folder)
});

/// The kinds of sockets that the kernel's Landlock controls, besides TCP.
#[derive(Clone, Copy, Debug)]
struct Controlled {
    unix: bool,
    udp: bool,
}

impl Controlled {
    fn on_this_machine() -> Self {
        Self {
            unix: strict().handle_access(AccessFs::ResolveUnix).is_ok(),
            udp: strict().handle_access(AccessNet::ConnectSendUdp).is_ok(),
        }
    }
}

/// Returns a ruleset that fails if the kernel lacks anything that it is given.
fn strict() -> Ruleset {
    Ruleset::default().set_compatibility(CompatLevel::HardRequirement)
}

/// Returns the ruleset that every sandbox needs: for files, TCP, signals and abstract sockets.
fn required() -> Result<Ruleset, RulesetError> {
    strict()
        .handle_access(AccessFs::from_write(ABI::V3))?
        .handle_access(AccessNet::ConnectTcp)?
        .scope(Scope::from_all(ABI::V6))
}

/// Returns whether this machine's Landlock is sufficient.
pub(super) fn is_available() -> bool {
    required().and_then(Ruleset::create).is_ok()
}

/// Confines this thread, and the programs that it starts.
pub(super) fn confine_thread(folders: &[PathBuf], ports: &[u16]) -> io::Result<()> {
    confine_with(Controlled::on_this_machine(), folders, ports)
}

fn confine_with(controlled: Controlled, folders: &[PathBuf], ports: &[u16]) -> io::Result<()> {
    restrict(controlled, folders, ports).map_err(io::Error::other)?;

    let filter = socket_filter(controlled).map_err(io::Error::other)?;
    seccompiler::apply_filter(&filter).map_err(io::Error::other)
}

fn restrict(
    controlled: Controlled,
    folders: &[PathBuf],
    ports: &[u16],
) -> Result<(), RulesetError> {
    let (mut ruleset, mut connect) = (required()?, BitFlags::from(AccessNet::ConnectTcp));
    if controlled.unix {
        // This forbids only the sockets that were created outside the sandbox.
        ruleset = ruleset.handle_access(AccessFs::ResolveUnix)?;
    }
    if controlled.udp {
        ruleset = ruleset.handle_access(AccessNet::ConnectSendUdp)?;
        connect |= AccessNet::ConnectSendUdp;
    }

    let folders = folders.iter().map(Path::new).chain(*SHARED_MEMORY);
    let ports = ports
        .iter()
        .map(|port| Ok::<_, RulesetError>(NetPort::new(*port, connect)));
    ruleset
        .create()?
        .add_rules(path_beneath_rules(folders, AccessFs::from_write(ABI::V3)))?
        .add_rules(path_beneath_rules(DEVICES, AccessFs::WriteFile))?
        .add_rules(ports)?
        .restrict_self()
        .map(drop)
}

/// Forbids what a read-only mount allows, as far as the kernel can: writing to the machine's named pipes and devices, and
/// connecting to its Unix sockets. The thread has its own `/tmp`, `/dev/shm` and `/proc`.
pub(super) fn reinforce(folders: &[PathBuf]) -> io::Result<()> {
    // Any ruleset forbids moving files between folders, unless it can allow that.
    if strict().handle_access(AccessFs::Refer).is_err() {
        return Ok(());
    }

    let own = ["/tmp", "/dev/shm", "/proc"].map(Path::new);
    let folders = folders.iter().map(Path::new).chain(own);
    let allowed = AccessFs::WriteFile | AccessFs::Refer;
    let restrict = || {
        Ruleset::default()
            .handle_access(allowed | AccessFs::ResolveUnix)?
            .create()?
            .add_rules(path_beneath_rules(folders, allowed))?
            .add_rules(path_beneath_rules(DEVICES, AccessFs::WriteFile))?
            .restrict_self()
    };
    restrict().map(drop).map_err(io::Error::other)
}

/// Returns a filter that refuses to create the sockets which Landlock would not control.
fn socket_filter(controlled: Controlled) -> Result<BpfProgram, seccompiler::BackendError> {
    use SeccompCmpOp::{Eq, MaskedEq, Ne};

    // The arguments of `socket`, and the bits of a type that are not flags.
    const FAMILY: u8 = 0;
    const TYPE: u8 = 1;
    const PROTOCOL: u8 = 2;
    const TYPE_BITS: u64 = 0xf;

    let mut families = vec![libc::AF_INET, libc::AF_INET6, libc::AF_NETLINK];
    families.extend(controlled.unix.then_some(libc::AF_UNIX));
    let mut types = vec![libc::SOCK_RAW, libc::SOCK_SEQPACKET];
    types.extend((!controlled.udp).then_some(libc::SOCK_DGRAM));
    let protocols = [0, libc::IPPROTO_TCP, libc::IPPROTO_UDP];

    let mut refused = vec![Vec::from_iter(families.iter().map(|it| (FAMILY, Ne, *it)))];
    for family in [libc::AF_INET, libc::AF_INET6] {
        let is_internet = (FAMILY, Eq, family);
        let of_type = |it: &i32| vec![is_internet.clone(), (TYPE, MaskedEq(TYPE_BITS), *it)];
        refused.extend(types.iter().map(of_type));
        refused.push([&[is_internet][..], &protocols.map(|it| (PROTOCOL, Ne, it))].concat());
    }

    let rules = refused.into_iter().map(|conditions| {
        let conditions = conditions.into_iter().map(|(argument, comparison, value)| {
            SeccompCondition::new(argument, SeccompCmpArgLen::Dword, comparison, value as u64)
        });
        SeccompRule::new(conditions.collect::<Result<_, _>>()?)
    });
    let filter = SeccompFilter::new(
        [(libc::SYS_socket, rules.collect::<Result<_, _>>()?)].into(),
        SeccompAction::Allow,
        SeccompAction::Errno(libc::EACCES as u32),
        std::env::consts::ARCH.try_into()?,
    );
    filter?.try_into()
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket};
    use std::os::unix::net::{UnixListener, UnixStream};

    use tribunal_test_needs::needs;

    use super::*;

    #[needs(landlock)]
    #[test]
    fn every_kernel_forbids_the_same() {
        let oldest = Controlled {
            unix: false,
            udp: false,
        };
        for controlled in [oldest, Controlled::on_this_machine()] {
            let [own, foreign] = [(); 2].map(|()| tempfile::tempdir().unwrap());
            let [node, server] =
                [(); 2].map(|()| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap());
            let [node, server] = [&node, &server].map(|it| it.local_addr().unwrap());
            let datagrams = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
            let (file, socket) = (foreign.path().join("file"), foreign.path().join("socket"));
            let _listener = UnixListener::bind(&socket).unwrap();
            fs::write(&file, "mine").unwrap();

            let confined = || {
                confine_with(controlled, &[own.path().to_owned()], &[node.port()]).unwrap();
                fs::write(own.path().join("log"), "").unwrap();
                TcpStream::connect(node).unwrap();

                let send = |it: UdpSocket| it.send_to(b"!", datagrams.local_addr()?);
                let errors = [
                    fs::write(&file, "").unwrap_err(),
                    fs::remove_file(&file).unwrap_err(),
                    TcpStream::connect(server).unwrap_err(),
                    UnixStream::connect(&socket).unwrap_err(),
                    UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))
                        .and_then(send)
                        .unwrap_err(),
                ];
                assert_eq!(
                    errors.map(|it| it.kind()),
                    [io::ErrorKind::PermissionDenied; 5]
                );
            };
            std::thread::scope(|scope| drop(scope.spawn(confined)));
        }
    }
}
