//! Snapshots: a world is saved once, and restored any number of times.
//!
//! Sockets, timers and futexes are data of the supervisor, so `fork` copies them. Everything that Linux keeps is read
//! into the supervisor's memory first: [files](tree), [descriptors](files), [memory](mappings), and the rest of each
//! [process](image). The programs are then killed, and the supervisor becomes the snapshot's *holder*.
//!
//! For each continuation, the holder forks a helper and a supervisor in new namespaces, as for a new world. That
//! supervisor starts each program again under its old id, and makes it execute the [calls](super::batch) that rebuild it.

mod checkpoint;
mod files;
mod image;
mod linux;
mod listing;
mod mappings;
mod tree;

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::Shutdown;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use nix::sched::{CloneFlags, sched_getcpu, setns};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::ForkResult;
use serde::{Deserialize, Serialize};

pub(super) use self::checkpoint::Checkpoints;
use self::files::Files;
use self::image::ProcessImage;
use self::tree::Tree;
use super::clock_page::ClockPage;
use super::launch::{Reporter, help, launch};
use super::link::{Link, Report, lost};
use super::log::{Log, log};
use super::mounts::{self, SHARED_MEMORY, path_of};
use super::{Supervisor, system};
use crate::cpu::Consumer;
use crate::kernel::{FileId, NEVER};
use crate::world::Change;
use crate::{Error, FOLDER, Outcome, World};

/// The id of the process or thread that was created last. The next gets the following one.
const LAST_ID: &str = "/proc/sys/kernel/ns_last_pid";

/// The request for a continuation.
#[derive(Serialize, Deserialize)]
struct Request {
    changes: Vec<Change>,
    limit: Duration,
    patience: Duration,
    /// The time at which it becomes a snapshot itself.
    hold: Option<Duration>,
    processor: Option<usize>,
    log: Log,
}

/// The caller's connection to the holder of a snapshot.
#[derive(Debug)]
pub(crate) struct Holder(Arc<Namespace>);

/// Keeps the process of a holder alive. The snapshots of its continuations are in its PID namespace, and would end with it.
#[derive(Debug)]
pub(super) struct Namespace {
    link: Link,
    _outer: Option<Arc<Self>>,
}

impl Holder {
    /// Runs a world up to a snapshot, from its start or `from` an earlier snapshot and its moment. Also returns the new
    /// snapshot's virtual time.
    pub(crate) fn start(
        world: &World,
        from: Option<(&Self, Duration)>,
        after: Duration,
        stop: &dyn Fn() -> bool,
    ) -> io::Result<(Self, Duration)> {
        let mut link = match from {
            Some((holder, since)) => holder.request(world, since, Some(after))?,
            None => launch(world, Some(after), None).map_err(io::Error::other)?,
        };
        let why = match link.report(stop).map_err(io::Error::other)? {
            Some(Report::Held(time)) => {
                let _outer = from.map(|(holder, _)| Arc::clone(&holder.0));
                return Ok((Self(Arc::new(Namespace { link, _outer })), time));
            }
            Some(Report::Failed(why)) => why,
            Some(Report::Ran(outcome)) => {
                let why = format!("cannot take a snapshot: {}", outcome.ending);
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, why));
            }
            Some(report) => report.into_error(world).to_string(),
            None => return Err(io::ErrorKind::Interrupted.into()),
        };
        Err(io::Error::other(format!("cannot take a snapshot: {why}")))
    }

    pub(crate) fn resume(
        &self,
        world: &World,
        after: Duration,
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<Outcome>, Error> {
        self.request(world, after, None)
            .map_err(lost)?
            .finish(world, stop)
    }

    /// Starts a continuation, and returns it with a value that keeps the holder alive.
    pub(super) fn continuation(
        &self,
        world: &World,
        after: Duration,
    ) -> io::Result<(Link, Arc<Namespace>)> {
        Ok((self.request(world, after, None)?, Arc::clone(&self.0)))
    }

    fn request(&self, world: &World, after: Duration, hold: Option<Duration>) -> io::Result<Link> {
        let (link, ends) = Link::new()?;
        system::send_files(&self.0.link.socket, &ends.each_ref().map(AsFd::as_fd))?;
        drop(ends);

        let mut changes = world.changes();
        changes.retain(|change| change.after >= after);
        let request = Request {
            changes,
            limit: world.limit,
            patience: world.patience,
            hold,
            processor: sched_getcpu().ok(),
            log: Log::of_caller(),
        };
        (&link.socket).write_all((serde_json::to_string(&request)? + "\n").as_bytes())?;
        Ok(link)
    }
}

impl Drop for Holder {
    /// Lets the holder free its image.
    fn drop(&mut self) {
        let _ = self.0.link.socket.shutdown(Shutdown::Write);
    }
}

impl Drop for Namespace {
    /// Lets the holder collect its children, so that their processor time counts as the caller's.
    fn drop(&mut self) {
        let _ = self.link.socket.read_to_end(&mut Vec::new());
    }
}

/// Returns the number of descriptors that the supervisor has open.
fn own_descriptors() -> usize {
    fs::read_dir("/proc/self/fd").map_or(0, Iterator::count)
}

fn unsupported<T>(what: impl Into<String>) -> io::Result<T> {
    Err(io::Error::new(io::ErrorKind::Unsupported, what.into()))
}

/// Everything that Linux keeps for a world.
struct Image {
    /// The changes below `/tmp`, the world's folder, and the shared memory.
    trees: [Tree; 3],
    /// Files that the supervisor may know by their device and inode, which change.
    landmarks: Vec<(PathBuf, FileId)>,
    files: Files,
    processes: Vec<ProcessImage>,
    last_id: String,
}

fn roots(layers: &File) -> [PathBuf; 3] {
    [path_of(layers), FOLDER.into(), SHARED_MEMORY.into()]
}

fn file_id(path: &Path) -> Option<FileId> {
    fs::symlink_metadata(path)
        .ok()
        .map(|found| (found.dev(), found.ino()))
}

impl Supervisor {
    /// Runs the world to its end, or becomes the holder of its snapshot.
    ///
    /// `machine` is a mount namespace without the world's mounts, and `layers` has the changes below `/tmp`.
    pub(super) fn run_or_hold(
        &mut self,
        world: &World,
        reporter: &Reporter,
        [machine, layers]: [&File; 2],
    ) -> Result<Outcome, Report> {
        let descriptors = own_descriptors();
        self.checkpoints.layers = path_of(layers);
        self.meter.lap(Consumer::Setup);
        let outcome = self.run_to_end(world, reporter);
        self.meter.lap(Consumer::Supervisor);

        let result = outcome
            .ok_or_else(|| self.serve_snapshot(world, reporter, [machine, layers], descriptors));
        reporter.send(&Report::Cpu(self.take_cpu_time()));
        result
    }

    /// Saves the world, and then starts a continuation for each request. Returns only if the world cannot be saved.
    ///
    /// `descriptors` is the number of those that the supervisor had at the start.
    fn serve_snapshot(
        &mut self,
        world: &World,
        reporter: &Reporter,
        [machine, layers]: [&File; 2],
        descriptors: usize,
    ) -> Report {
        let _ = system::interrupt_every(Duration::ZERO);
        let image = match self.save(layers, descriptors) {
            Ok(image) => image,
            Err(error) => return Report::failed(error),
        };
        reporter.send(&Report::Cpu(self.take_cpu_time()));
        linux::kill_all();
        log!(self, Debug, "take a snapshot");
        reporter.flush(&mut self.log);
        reporter.send(&Report::Held(Duration::from_nanos(self.kernel.now)));

        while let Ok(Ok([socket, lifeline])) =
            system::receive_files(&reporter.socket).map(<[OwnedFd; 2]>::try_from)
        {
            while waitpid(None, Some(WaitPidFlag::WNOHANG))
                .is_ok_and(|it| it != WaitStatus::StillAlive)
            {}
            if !matches!(system::fork_alone(), Ok(ForkResult::Child)) {
                continue;
            }

            let reporter = Reporter::new(socket);
            let mut line = String::new();
            let read = BufReader::new(&reporter.socket).read_line(&mut line);
            let entered = read.and_then(|_| Ok(setns(machine, CloneFlags::CLONE_NEWNS)?));
            let Request {
                changes,
                limit,
                patience,
                hold,
                processor,
                log,
            } = match entered.and_then(|()| Ok(serde_json::from_str::<Request>(&line)?)) {
                Ok(request) => request,
                Err(error) => reporter.end(&Report::failed(error)),
            };
            (self.branches.pending, self.branches.hold) = (changes, hold);
            self.log = log;
            self.limit = u64::try_from(limit.as_nanos()).unwrap_or(NEVER);
            self.patience_s = patience.as_secs().max(1);
            // Only a continuation that becomes a holder lives long enough for freeing the image to pay.
            let image = Rc::new(image);
            let _kept = hold.is_none().then(|| Rc::clone(&image));
            let work = move |reporter: &mut Reporter| {
                let layers = self.restore(world, &image).map_err(|error| {
                    Report::Failed(format!("cannot restore the snapshot: {error}"))
                })?;
                drop(image);
                reporter.send_folder();
                self.run_or_hold(world, reporter, [machine, &layers])
            };
            help(reporter, lifeline, processor, Box::new(work));
        }
        drop(image);
        while waitpid(None, None).is_ok() {}
        system::exit()
    }

    fn save(&mut self, layers: &File, descriptors: usize) -> io::Result<Image> {
        if !self.is_settled() {
            return unsupported("a thread stays inside the kernel");
        }
        if !self.containers.is_empty() {
            return unsupported("the subject has containers or volumes");
        }
        // All continuations would share these.
        if own_descriptors() != descriptors {
            return unsupported("a program uses inotify, or is sending a descriptor to another");
        }

        let [layers, folder, shared] = roots(layers).map(|root| Tree::save(&root));
        let trees = [layers?, folder?, shared?];
        let mut landmarks = ["/tmp", "/proc", "/sys", FOLDER, SHARED_MEMORY]
            .map(PathBuf::from)
            .to_vec();
        landmarks.extend(
            self.files
                .iter()
                .filter(|path| path.starts_with("/tmp"))
                .cloned(),
        );
        landmarks.extend(
            trees[0].special_files().filter_map(|path| {
                Some(Path::new("/tmp").join(path.strip_prefix("tmp/upper").ok()?))
            }),
        );
        for (tree, root) in [(&trees[1], FOLDER), (&trees[2], SHARED_MEMORY)] {
            landmarks.extend(tree.special_files().map(|path| Path::new(root).join(path)));
        }
        let landmarks = landmarks
            .into_iter()
            .filter_map(|path| file_id(&path).map(|id| (path, id)));

        let mut files = Files::default();
        let mut processes = Vec::new();
        for (id, process) in self.processes.iter() {
            if process.root.is_some() && !process.has_ended {
                return unsupported("a program has called chroot");
            }
            for (number, descriptor) in &process.descriptors {
                if self.kernel.socket(descriptor.object).is_ok() && !self.is_unix(descriptor.object)
                {
                    files.network_sockets.insert((*id, *number));
                }
            }

            let threads = self
                .threads
                .iter()
                .filter(|(_, thread)| thread.process == *id);
            processes.extend(ProcessImage::save(
                *id,
                &threads.map(|(id, _)| *id).collect::<Vec<_>>(),
                &mut files,
            )?);
        }
        image::add_founders(&mut processes);
        self.spurious_stops.clear();
        self.open_paths.clear();
        let last_id = fs::read_to_string(LAST_ID)?;
        Ok(Image {
            trees,
            landmarks: landmarks.collect(),
            files,
            processes,
            last_id,
        })
    }

    /// Rebuilds a world, and returns the folder with its changes below `/tmp`.
    fn restore(&mut self, world: &World, image: &Image) -> io::Result<File> {
        log!(self, Debug, "restore a snapshot");
        let layers = mounts::mount_all(world)?;
        self.clock = ClockPage::new(self.kernel.clocks.beginning)?;
        for (tree, root) in image.trees.iter().zip(roots(&layers)) {
            tree.restore(&root)?;
        }
        for (by, file) in &self.replaced {
            mounts::bind(by, file)?;
        }
        for (path, old) in &image.landmarks {
            if let Some(new) = file_id(path) {
                self.kernel.move_file(*old, new);
                self.file_status.move_device(old.0, new.0);
            }
        }

        let opened = image.files.open()?;
        image::create_children(1, &image.processes, &opened, world)?;
        for process in &image.processes {
            process.restore(&opened)?;
        }
        self.find_shared_words();
        fs::write(LAST_ID, &image.last_id)?;
        Ok(layers)
    }
}
