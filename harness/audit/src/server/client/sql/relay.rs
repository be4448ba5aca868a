//! Notices if a running PostgreSQL, or a proxy in front of it, answers `COMMIT` with the command tag `ROLLBACK`.
//!
//! sqlx drops command tags. So it connects to a Unix socket of this process, which passes all bytes on and watches the
//! server's. An encrypted connection works too, but shows no tags.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use tempfile::TempDir;

/// The message `CommandComplete`, with its length and its tag.
const ROLLED_BACK: &[u8] = b"C\0\0\0\x0dROLLBACK\0";

const BUFFER_BYTES: usize = 64 << 10;

pub(super) struct Relay {
    saw_rollback: Arc<AtomicBool>,
}

impl Relay {
    /// Relays one connection to a server. The driver finds the socket in the returned folder, by the port.
    pub(super) fn start(server: TcpStream, port: u16) -> io::Result<(Self, TempDir)> {
        // The path of a socket must be short, unlike some values of TMPDIR.
        let folder = TempDir::new_in("/tmp").or_else(|_| TempDir::new())?;
        let listener = UnixListener::bind(folder.path().join(format!(".s.PGSQL.{port}")))?;
        server.set_read_timeout(None)?;

        let saw_rollback = Arc::new(AtomicBool::new(false));
        let seen = Arc::clone(&saw_rollback);
        // The driver reports any error, as the end of its connection.
        thread::spawn(move || relay(&listener.accept()?.0, &server, &seen));
        Ok((Self { saw_rollback }, folder))
    }

    /// Returns whether the server has sent the tag since the last call.
    pub(super) fn take_rollback(&self) -> bool {
        self.saw_rollback.swap(false, Ordering::SeqCst)
    }
}

fn relay(mut client: &UnixStream, mut server: &TcpStream, seen: &AtomicBool) -> io::Result<()> {
    thread::scope(|scope| {
        scope.spawn(move || {
            let copied = io::copy(&mut client, &mut server);
            server.shutdown(Shutdown::Both).and(copied)
        });
        let watched = watch(server, client, seen);
        client.shutdown(Shutdown::Both).and(watched)
    })
}

/// Copies replies. The tag is noted before the driver gets its last byte.
fn watch(mut server: impl Read, mut client: impl Write, seen: &AtomicBool) -> io::Result<()> {
    let (mut buffer, mut recent) = (vec![0; BUFFER_BYTES], Vec::new());
    while let count @ 1.. = server.read(&mut buffer)? {
        recent.drain(..recent.len().saturating_sub(ROLLED_BACK.len() - 1));
        recent.extend_from_slice(&buffer[..count]);
        if recent
            .windows(ROLLED_BACK.len())
            .any(|it| it == ROLLED_BACK)
        {
            seen.store(true, Ordering::SeqCst);
        }
        client.write_all(&buffer[..count])?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tag_is_found_wherever_a_read_ends() {
        for (reply, is_rollback) in [(ROLLED_BACK, true), (b"C\0\0\0\x0bCOMMIT\0", false)] {
            for (start, rest) in (0..reply.len()).map(|it| reply.split_at(it)) {
                let (seen, mut passed) = (AtomicBool::new(false), Vec::new());
                watch(start.chain(rest), &mut passed, &seen).unwrap();
                assert_eq!((seen.into_inner(), &*passed), (is_rollback, reply));
            }
        }
    }
}
