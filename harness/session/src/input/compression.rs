//! Decompresses images, logs and histories. Their first bytes say how, because a pipe or a layer has no name.

use std::io::{self, BufRead, BufReader, Read};

use flate2::bufread::MultiGzDecoder;
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

/// The end of the magic number of a frame of zstd that has only metadata.
const SKIPPABLE: &[u8] = &[0x2a, 0x4d, 0x18];

/// The extensions of compressed files.
pub const EXTENSIONS: [&str; 5] = ["gz", "zst", "zstd", "bz2", "xz"];

/// The window of `zstd --long=31`.
const ZSTD_WINDOW_BYTES_MAX: u64 = 1 << 31;

const BUFFER_BYTES: usize = 256 << 10;

pub type Stream = Box<dyn Read + Send>;

#[derive(Clone, Copy)]
enum Method {
    Gzip,
    Zstd,
    Bzip2,
    Xz,
    Lz4,
    Zip,
}

impl Method {
    fn of(start: &[u8]) -> Option<Self> {
        Some(match start {
            [0x1f, 0x8b, ..] => Self::Gzip,
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Self::Zstd,
            [0x50..=0x5f, rest @ ..] if rest.starts_with(SKIPPABLE) => Self::Zstd,
            [b'B', b'Z', b'h', b'1'..=b'9', ..] => Self::Bzip2,
            [0xfd, b'7', b'z', b'X', ..] => Self::Xz,
            [0x04, 0x22, 0x4d, 0x18, ..] => Self::Lz4,
            [b'P', b'K', 3, 4, ..] => Self::Zip,
            _ => return None,
        })
    }

    fn name(self) -> &'static str {
        match self {
            Self::Gzip => "gzip",
            Self::Zstd => "zstd",
            Self::Bzip2 => "bzip2",
            Self::Xz => "xz",
            Self::Lz4 => "lz4",
            Self::Zip => "zip",
        }
    }
}

pub fn is_compressed(start: &[u8]) -> bool {
    Method::of(start).is_some()
}

/// Returns the content of a stream that may be compressed.
///
/// # Errors
/// If the stream cannot be read. An unsupported method is `InvalidData`, and so is a later read of damaged data.
pub fn decompressed(stream: impl Read + Send + 'static) -> io::Result<Box<dyn BufRead + Send>> {
    let mut source = BufReader::<Stream>::with_capacity(BUFFER_BYTES, Box::new(stream));
    let Some(method) = Method::of(source.fill_buf()?) else {
        return Ok(Box::new(source));
    };

    let content: Stream = match method {
        Method::Gzip => Box::new(MultiGzDecoder::new(source)),
        Method::Zstd => {
            let mut frame = FrameDecoder::new();
            frame.set_max_window_size(ZSTD_WINDOW_BYTES_MAX);
            Box::new(Zstd { source, frame })
        }
        Method::Bzip2 | Method::Xz | Method::Lz4 | Method::Zip => {
            let why = format!(
                "{} compression is not supported; decompress the file first, or use gzip or zstd",
                method.name()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, why));
        }
    };
    let decoder = Decoder {
        method,
        content,
        is_damaged: false,
    };
    Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, decoder)))
}

/// Keeps failing after an error. Some decoders report a normal end then, and a part would pass for the whole file.
struct Decoder {
    method: Method,
    content: Stream,
    is_damaged: bool,
}

impl Read for Decoder {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if !self.is_damaged {
            match self.content.read(buffer) {
                Err(error) if error.raw_os_error().is_none() => self.is_damaged = true,
                result => return result,
            }
        }

        let why = format!(
            "the {} data is truncated or damaged; use a complete copy",
            self.method.name()
        );
        Err(io::Error::new(io::ErrorKind::InvalidData, why))
    }
}

/// Reads one frame after another. Layers of the kind `zstd:chunked` have one for each file.
struct Zstd {
    source: BufReader<Stream>,
    frame: FrameDecoder,
}

impl Zstd {
    /// Verifies the last frame, and begins the next with content. Returns false if there is none.
    fn next_frame(&mut self) -> io::Result<bool> {
        let checksum = self.frame.get_checksum_from_data();
        if checksum.is_some() && checksum != self.frame.get_calculated_checksum() {
            return Err(io::ErrorKind::InvalidData.into());
        }

        while !self.source.fill_buf()?.is_empty() {
            let mut magic = [0; 4];
            self.source.read_exact(&mut magic)?;
            if !magic.ends_with(SKIPPABLE) {
                let header = magic.as_slice().chain(&mut self.source);
                self.frame.reset(header).map_err(io::Error::other)?;
                return Ok(true);
            }

            let mut length = [0; 4];
            self.source.read_exact(&mut length)?;
            let mut skipped = (&mut self.source).take(u32::from_le_bytes(length).into());
            io::copy(&mut skipped, &mut io::sink())?;
            if skipped.limit() > 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(false)
    }
}

impl Read for Zstd {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.frame.can_collect() == 0 {
            if self.frame.is_finished() && !self.next_frame()? {
                return Ok(0);
            }
            let enough = BlockDecodingStrategy::UptoBytes(BUFFER_BYTES);
            let decoded = self.frame.decode_blocks(&mut self.source, enough);
            decoded.map_err(io::Error::other)?;
        }
        self.frame.read(buffer)
    }
}
