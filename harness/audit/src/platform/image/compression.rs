//! Decompresses layers and archives. Their first bytes say how, because `docker save` records no media types.

use std::io::{self, BufRead, BufReader, Read};

use flate2::bufread::MultiGzDecoder;
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

const GZIP: &[u8] = &[0x1f, 0x8b];
const ZSTD: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];

/// The end of the magic number of a frame of zstd that has only metadata.
const SKIPPABLE: &[u8] = &[0x2a, 0x4d, 0x18];

const BUFFER_BYTES: usize = 1 << 16;

pub(super) type Stream = Box<dyn Read>;

pub(super) fn is_compressed(start: &[u8]) -> bool {
    start.starts_with(GZIP) || start.starts_with(ZSTD)
}

/// Returns the content of a stream that may be compressed.
pub(super) fn decompressed(stream: Stream) -> io::Result<Stream> {
    let mut source = BufReader::with_capacity(BUFFER_BYTES, stream);
    let start = source.fill_buf()?;
    if start.starts_with(b"\xfd7zXZ") || start.starts_with(b"BZh91AY") {
        let why = "xz and bzip2 are not supported; use gzip, zstd or no compression";
        return Err(io::Error::other(why));
    }

    Ok(if start.starts_with(GZIP) {
        Box::new(MultiGzDecoder::new(source))
    } else if start.starts_with(ZSTD) {
        Box::new(Zstd {
            source,
            frame: FrameDecoder::new(),
        })
    } else {
        Box::new(source)
    })
}

/// Reads one frame after another. Layers of the kind `zstd:chunked` have one for each file.
struct Zstd {
    source: BufReader<Stream>,
    frame: FrameDecoder,
}

impl Zstd {
    /// Begins the next frame with content. Returns false if there is none.
    fn next_frame(&mut self) -> io::Result<bool> {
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
