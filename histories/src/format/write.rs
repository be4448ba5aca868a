//! Writes histories, in the formats that have a writer.

use std::io::{self, Write};

use super::names::{Format, NOT_BUILT};
use super::origin::write_comment;
use super::{edn, jsonl};
use crate::event::EventRecord;

/// Writes a history event by event.
pub trait EventWriter {
    /// Writes the next event.
    ///
    /// # Errors
    /// Those of the writer below.
    fn write(&mut self, event: &EventRecord) -> io::Result<()>;

    /// Writes what is still buffered. Without this call, a file may be incomplete.
    ///
    /// # Errors
    /// Those of the writer below.
    fn finish(self: Box<Self>) -> io::Result<()>;
}

impl<W: Write> EventWriter for jsonl::Writer<W> {
    fn write(&mut self, event: &EventRecord) -> io::Result<()> {
        self.write(event)
    }

    fn finish(self: Box<Self>) -> io::Result<()> {
        (*self).finish().map(drop)
    }
}

impl<W: Write> EventWriter for edn::Writer<W> {
    fn write(&mut self, event: &EventRecord) -> io::Result<()> {
        self.write(event)
    }

    fn finish(self: Box<Self>) -> io::Result<()> {
        (*self).finish().map(drop)
    }
}

/// Why a history cannot be written in a format.
#[derive(Debug, thiserror::Error)]
pub enum CannotWrite {
    /// The format can only be read.
    #[error("{0} is a read-only format; the output formats are {names}", names = written_names())]
    OnlyRead(Format),
    /// This build does not have the format.
    #[error("this build cannot write {0}; {NOT_BUILT}")]
    NotBuilt(Format),
    /// Writing failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Lists the names of the formats that can be written.
fn written_names() -> String {
    let names = Format::ALL.into_iter().filter(|format| format.is_written());
    names.map(Format::name).collect::<Vec<_>>().join(", ")
}

impl Format {
    /// Returns whether the format can be written.
    pub fn is_written(self) -> bool {
        matches!(self, Self::Jsonl | Self::Edn | Self::Parquet)
    }

    /// Guesses a format from a file's extension. Formats that can be written are preferred.
    pub fn of_extension(extension: &str) -> Option<Self> {
        let usual = |format: &Self| format.info().extensions.contains(&extension);
        let formats = Self::ALL.into_iter().filter(usual);
        formats.max_by_key(|format| format.is_written())
    }

    /// Makes a writer of histories in this format.
    ///
    /// # Errors
    /// When the format is only read, or not in this build, or a header cannot be written.
    pub fn writer<'a>(
        self,
        out: impl Write + Send + 'a,
    ) -> Result<Box<dyn EventWriter + 'a>, CannotWrite> {
        self.writer_of(out, self)
    }

    /// Makes a writer of histories in this format that are converted from another one.
    ///
    /// # Errors
    /// As for [`Format::writer`].
    pub fn writer_of<'a>(
        self,
        mut out: impl Write + Send + 'a,
        origin: Self,
    ) -> Result<Box<dyn EventWriter + 'a>, CannotWrite> {
        match self {
            Self::Jsonl => Ok(Box::new(jsonl::Writer::of(out, origin)?)),
            Self::Edn => {
                if origin != self {
                    write_comment(&mut out, origin)?;
                }
                Ok(Box::new(edn::Writer::new(out)))
            }
            #[cfg(feature = "columnar")]
            Self::Parquet => Ok(Box::new(super::parquet::Writer::new(out)?)),
            #[cfg(not(feature = "columnar"))]
            Self::Parquet => Err(CannotWrite::NotBuilt(self)),
            _ => Err(CannotWrite::OnlyRead(self)),
        }
    }
}
