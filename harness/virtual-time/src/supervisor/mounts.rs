//! The files that a world sees. They are the machine's, but read-only, with these exceptions:
//!
//! | path | what is there |
//! |---|---|
//! | `/tmp` | the machine's, with changes that only the world sees |
//! | `/tmp/world` | an empty folder in memory, whose final content the caller copies |
//! | `/etc/hosts` | the machine's, and a line for the name `world` |
//! | `/dev/shm`, `/proc` | its own |
//! | `/sys` | one processor, and no other devices or control groups |
//! | others | files that are [shown](World::show) at another path |

use std::ffi::CString;
use std::fs::{self, DirEntry, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{chroot, symlink};
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};

use super::system;
use crate::{FOLDER, World};

/// The name of the machine.
pub(crate) const NAME: &str = "world";
pub(super) const SHARED_MEMORY: &str = "/dev/shm";
const TEMPORARY: &str = "/tmp";
const HOSTS: &str = "/etc/hosts";
const PROCESSORS: &str = "/sys/devices/system/cpu";
const NOTHING: Option<&str> = None;

/// The mounts as programs see them in `/proc/mounts`. The real list differs between machines.
pub(crate) const LISTED: [(&str, &str, &str); 7] = [
    ("/", "ext4", "ro"),
    ("/dev", "devtmpfs", "ro"),
    ("/proc", "proc", "rw"),
    ("/sys", "sysfs", "ro"),
    ("/tmp", "overlay", "rw"),
    (SHARED_MEMORY, "tmpfs", "rw"),
    (FOLDER, "tmpfs", "rw"),
];

/// Returns a path that leads to an open file, even if something was mounted over it.
pub(super) fn path_of(file: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

/// Creates the world's view in this process's mount namespace. Returns the file system that stores the changes below
/// `/tmp`, which has no path.
pub(super) fn mount_all(world: &World) -> io::Result<File> {
    make_read_only(MsFlags::MS_PRIVATE)?;
    let shown = world.shown.iter().map(|(real, _)| File::open(real));
    let shown = shown.collect::<io::Result<Vec<_>>>()?;

    let (hidden, temporary) = (Path::new(SHARED_MEMORY), Path::new(TEMPORARY));
    let layers = mount_temporary(&world.directory)?;
    for (index, (real, (_, at))) in shown.iter().zip(&world.shown).enumerate() {
        let is_folder = real.metadata()?.is_dir();
        make_place(at, is_folder)?;
        let is_mounted = is_folder
            && at.starts_with(temporary)
            && mount_changeable(&path_of(real), at, &hidden.join(index.to_string())).is_ok();
        if !is_mounted {
            bind(&path_of(real), at)?;
        }
    }
    // Programs look up the machine's own name. A machine without the file stays without it.
    if let Ok(known) = fs::read_to_string(HOSTS) {
        let hosts = hidden.join("hosts");
        fs::write(&hosts, format!("{}\n127.0.0.1 {NAME}\n", known.trim_end()))?;
        bind(&hosts, Path::new(HOSTS))?;
    }
    umount2(hidden, MntFlags::MNT_DETACH)?;

    mount_memory(hidden)?;
    fs::create_dir_all(FOLDER)?;
    mount_memory(Path::new(FOLDER))?;
    // A container may have no /sys.
    if mount_memory(Path::new("/sys")).is_ok() {
        fs::create_dir_all(format!("{PROCESSORS}/cpu0"))?;
        for list in ["online", "possible", "present"] {
            fs::write(format!("{PROCESSORS}/{list}"), "0\n")?;
        }
        system::set_read_only(c"/sys")?;
    }
    Ok(layers)
}

/// Creates the view of [`crate::protect_files`]. Later mounts of the other threads appear in it, if they share theirs.
pub(crate) fn protect_files(writable: &[&Path]) -> io::Result<()> {
    let directory = std::env::current_dir()?;
    unshare(CloneFlags::CLONE_NEWNS)?;
    make_read_only(MsFlags::MS_SLAVE)?;
    bind(Path::new("/proc/sys"), Path::new("/proc/sys"))?;
    system::set_read_only(c"/proc/sys")?;

    let folders = writable.iter().map(File::open);
    let folders = folders.collect::<io::Result<Vec<_>>>()?;
    mount_temporary(&directory)?;
    umount2(SHARED_MEMORY, MntFlags::MNT_DETACH)?;
    mount_memory(Path::new(SHARED_MEMORY))?;

    for (folder, at) in folders.iter().zip(writable) {
        fs::create_dir_all(at)?;
        bind(&path_of(folder), at)?;
        system::set_writable(&CString::new(at.as_os_str().as_bytes())?)?;
    }
    std::env::set_current_dir(directory)
}

/// Makes all mounts read-only but a new `/proc`, and ends their `propagation` to other namespaces.
fn make_read_only(propagation: MsFlags) -> io::Result<()> {
    mount(
        NOTHING,
        "/",
        NOTHING,
        MsFlags::MS_REC | propagation,
        NOTHING,
    )?;
    system::set_read_only(c"/")?;

    let careful = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    Ok(mount(
        Some("proc"),
        "/proc",
        Some("proc"),
        careful,
        NOTHING,
    )?)
}

/// Makes `/tmp` changeable. Returns the file system for the changes, which is mounted at [`SHARED_MEMORY`] for now.
fn mount_temporary(directory: &Path) -> io::Result<File> {
    let (hidden, temporary) = (Path::new(SHARED_MEMORY), Path::new(TEMPORARY));
    mount_memory(hidden)?;
    let layers = File::open(hidden)?;
    if mount_changeable(temporary, temporary, &hidden.join("tmp")).is_err() {
        mount_in_pieces(temporary, directory, hidden)?;
    }
    Ok(layers)
}

fn mount_memory(at: &Path) -> nix::Result<()> {
    mount(
        Some(NAME),
        at,
        Some("tmpfs"),
        MsFlags::empty(),
        Some("mode=1777"),
    )
}

pub(crate) fn bind(real: &Path, at: &Path) -> nix::Result<()> {
    mount(
        Some(real),
        at,
        NOTHING,
        MsFlags::MS_BIND | MsFlags::MS_REC,
        NOTHING,
    )
}

/// Mounts a folder so that its changes are stored in another, which is created.
fn mount_changeable(real: &Path, at: &Path, changes: &Path) -> io::Result<()> {
    fs::create_dir_all(changes.join("upper"))?;
    fs::create_dir_all(changes.join("work"))?;
    let (real, changes) = (real.display(), changes.display());
    // Without `xino`, folders are numbered in the order in which they are looked up, which a snapshot cannot restore.
    let layers = format!(
        "userxattr,xino=on,lowerdir={real},upperdir={changes}/upper,workdir={changes}/work"
    );
    Ok(mount(
        Some(NAME),
        at,
        Some("overlay"),
        MsFlags::empty(),
        Some(&*layers),
    )?)
}

/// Makes `/tmp` changeable although there are mounts below it. In a user namespace, overlayfs refuses such a layer.
///
/// The lower layer then has only a mount point for each entry. The entries stay read-only, apart from the largest
/// folder around the working `directory` that can be a layer.
fn mount_in_pieces(temporary: &Path, directory: &Path, changes: &Path) -> io::Result<()> {
    let old = File::open(temporary)?;
    mount_memory(temporary)?;

    // Other programs remove their files at any time, and the mounts of other users may be inaccessible.
    let place = |entry: &DirEntry| temporary.join(entry.file_name());
    let mut entries: Vec<_> = fs::read_dir(path_of(&old))?.flatten().collect();
    entries.retain(|entry| create_like(entry, &place(entry)).unwrap_or(false));
    mount_changeable(temporary, temporary, &changes.join("tmp"))?;
    for entry in &entries {
        let _ = bind(&entry.path(), &place(entry));
    }

    let mut folder = temporary.to_owned();
    for name in directory.strip_prefix(temporary).into_iter().flatten() {
        folder.push(name);
        let mounted = File::open(&folder).and_then(|real| {
            mount_changeable(&path_of(&real), &folder, &changes.join("directory"))
        });
        if mounted.is_ok() {
            break;
        }
    }
    Ok(())
}

/// Makes sure that there is a folder or a file to mount on, although the machine's files are read-only.
///
/// For example, `/builds/app` is needed, and the machine has no `/builds`. Then `/` is replaced by a folder in memory,
/// into which `/usr`, `/etc` and all its other entries are mounted.
fn make_place(at: &Path, is_folder: bool) -> io::Result<()> {
    if at.exists() || create(at, is_folder).is_ok() {
        return Ok(());
    }

    let mut ancestors = at.ancestors().skip(1);
    let known = ancestors
        .find(|folder| fs::read_dir(folder).is_ok())
        .ok_or(io::ErrorKind::NotFound)?;
    let (old, is_root) = (File::open(known)?, known.parent().is_none());
    mount_memory(known)?;
    // The path `/` still means the old root.
    let new = if is_root { Path::new("/..") } else { known };
    let missing = at.strip_prefix(known).map_err(io::Error::other)?;
    for entry in fs::read_dir(path_of(&old))? {
        let entry = entry?;
        let copy = new.join(entry.file_name());
        if !missing.starts_with(entry.file_name()) && create_like(&entry, &copy)? {
            bind(&entry.path(), &copy)?;
        }
    }
    create(&new.join(missing), is_folder)?;
    mount(
        NOTHING,
        new,
        NOTHING,
        MsFlags::MS_REMOUNT | MsFlags::MS_BIND | MsFlags::MS_RDONLY,
        NOTHING,
    )?;
    if is_root {
        chroot(new)?;
    }
    Ok(())
}

/// Copies a symbolic link, or creates a mount point for any other entry. Returns whether it is a mount point.
fn create_like(entry: &DirEntry, copy: &Path) -> io::Result<bool> {
    let kind = entry.file_type()?;
    if kind.is_symlink() {
        symlink(fs::read_link(entry.path())?, copy)?;
    } else {
        create(copy, kind.is_dir())?;
    }
    Ok(!kind.is_symlink())
}

fn create(path: &Path, is_folder: bool) -> io::Result<()> {
    if is_folder {
        return fs::create_dir_all(path);
    }
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    fs::write(path, "")
}
