//! The framing of gdb's remote protocol: `$m4011d6,1#c5` asks for a byte, and `c5` is the sum of the text.

use std::fmt::Write as _;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;

use super::is_readable;

/// The byte that gdb sends for Ctrl-C.
const INTERRUPT: u8 = 3;

/// The longest packet that gdb may send, and the most bytes that it gets at once.
pub(super) const PACKET_MAX: usize = 0x2_0000;

#[derive(Debug)]
pub(super) struct Connection {
    socket: BufReader<UnixStream>,
    /// True until gdb has asked to do without a `+` for each packet.
    pub(super) acknowledges: bool,
}

impl Connection {
    pub(super) fn new(socket: UnixStream) -> Self {
        Self {
            socket: BufReader::new(socket),
            acknowledges: true,
        }
    }

    /// Waits for the next packet. A local socket damages nothing, so its sum is not checked.
    pub(super) fn receive(&mut self) -> io::Result<String> {
        let mut text = Vec::new();
        self.socket.skip_until(b'$')?;
        self.socket.read_until(b'#', &mut text)?;
        self.socket.read_exact(&mut [0; 2])?;
        text.pop();
        if self.acknowledges {
            self.socket.get_ref().write_all(b"+")?;
        }
        Ok(String::from_utf8_lossy(&text).into_owned())
    }

    /// Sends a packet. If that fails, so does the next [`receive`](Self::receive).
    pub(super) fn send(&self, text: &[u8]) {
        let mut packet = Vec::with_capacity(text.len() * 9 / 8 + 4);
        let mut sum = 0_u8;
        packet.push(b'$');
        for &byte in text {
            let is_special = matches!(byte, b'$' | b'#' | b'}' | b'*');
            let byte = if is_special { byte ^ 0x20 } else { byte };
            if is_special {
                packet.push(b'}');
                sum = sum.wrapping_add(b'}');
            }
            packet.push(byte);
            sum = sum.wrapping_add(byte);
        }
        packet.extend(format!("#{sum:02x}").bytes());
        let _ = self.socket.get_ref().write_all(&packet);
    }

    /// Prints a line in gdb. That is possible only while gdb waits for a stop, or for the result of `monitor`.
    pub(super) fn print(&self, line: &str) {
        self.send(format!("O{}0a", hex(line.as_bytes())).as_bytes());
    }

    /// Returns whether gdb wants the running world to stop, or is gone. Does not wait.
    pub(super) fn is_interrupted(&mut self) -> bool {
        let mut byte = [0];
        let has_input = !self.socket.buffer().is_empty() || is_readable(self.socket.get_ref());
        has_input && (self.socket.read_exact(&mut byte).is_err() || byte == [INTERRUPT])
    }
}

pub(super) fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

pub(super) fn from_hex(text: &str) -> Option<Vec<u8>> {
    let pairs = (0..text.len()).step_by(2);
    pairs
        .map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok())
        .collect()
}

/// Reads hexadecimal numbers that are separated by commas.
pub(super) fn numbers<const N: usize>(text: &str) -> Option<[u64; N]> {
    let (mut numbers, mut parts) = ([0; N], text.split(','));
    for number in &mut numbers {
        *number = u64::from_str_radix(parts.next()?, 16).ok()?;
    }
    Some(numbers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_are_acknowledged_escaped_and_summed() {
        let (mut gdb, ours) = UnixStream::pair().unwrap();
        let mut connection = Connection::new(ours);
        gdb.write_all(b"+$m4011d6,1#c5\x03").unwrap();
        assert_eq!(connection.receive().unwrap(), "m4011d6,1");
        assert!(connection.is_interrupted() && !connection.is_interrupted());

        connection.send(b"l#");
        drop(connection);
        assert_eq!(io::read_to_string(gdb).unwrap(), "+$l}\x03#ec");
    }
}
