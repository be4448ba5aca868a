//! `tribunal manual`: prints the manual and the files that it refers to, or writes man pages.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use clap::Command;
use include_dir::{Dir, DirEntry};
use tribunal_engine::util::spelling;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::progress::note;
use tribunal_report::terminal;
use tribunal_session::files::outputs;
use tribunal_session::files::scratch::scratch_folder;

use crate::cli::plan::help::{Help, WithHelp, for_man_pages};

const HELP: Help = Help {
    examples: &[
        ("tribunal manual", "list the pages"),
        ("tribunal manual subject-file", "print a page"),
        ("tribunal manual --print subject.schema.json", "for editors"),
        ("tribunal manual --print seccomp.json", "for containers"),
        ("tribunal manual /usr/local/share/man/man1", "man pages"),
    ],
    common: &["print"],
    notes: "",
};

/// Print the manual, or write man pages
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// A page to print, or a directory for the man pages of the program and each command
    #[arg(value_name = "PAGE|DIRECTORY")]
    directory: Option<PathBuf>,

    /// Print a page or a file, such as `installation` or `docs/guides/compose.md`
    #[arg(long, value_name = "NAME", conflicts_with = "directory")]
    print: Option<String>,
}

/// The folder `docs`. The binary supplies it, so that an edit of a page does not rebuild the library and its tests.
pub static PAGES: OnceLock<&Dir<'_>> = OnceLock::new();

/// The seccomp profile for containers.
const SECCOMP: Document = Document {
    name: "seccomp.json",
    text: include_str!("seccomp.json"),
};

/// The file from which mdBook makes its table of contents.
const CONTENTS: &str = "SUMMARY";

/// A page, or a file that the manual refers to.
#[derive(Clone, Copy)]
struct Document {
    /// Its path below `docs`, without `.md`.
    name: &'static str,
    text: &'static str,
}

impl Document {
    fn last_part(&self) -> &'static str {
        self.name.rsplit('/').next().unwrap_or(self.name)
    }

    fn is_called(&self, name: &str) -> bool {
        self.name == name || self.last_part() == name
    }
}

pub(crate) fn run(args: &Args, program: Command) -> anyhow::Result<Exit> {
    let mut documents = PAGES.get().map_or_else(Vec::new, |it| documents_in(it));
    documents.push(SECCOMP);

    // A folder that exists, such as `./installation`, still gets man pages.
    let is_page = |name: &&str| {
        let is_known = documents.iter().any(|it| it.is_called(name));
        name.contains(".md") || !Path::new(name).is_dir() && is_known
    };
    let page = args
        .directory
        .as_deref()
        .and_then(Path::to_str)
        .filter(is_page);
    match (args.print.as_deref().or(page), &args.directory) {
        (Some(name), _) => terminal::print_verbatim(find(&documents, name)?.text.trim_end()),
        (None, Some(folder)) => write_man_pages(folder, program)?,
        (None, None) => terminal::print(&contents(&documents)),
    }
    Ok(Exit::Valid)
}

fn write_man_pages(folder: &Path, program: Command) -> Result<(), Failure> {
    let scratch = scratch_folder()?;
    clap_mangen::generate_to(for_man_pages(program), scratch.path())
        .map_err(Failure::cannot("write to", scratch.path()))?;
    let pages = scratch.path().read_dir().map_err(Failure::io)?.flatten();
    let pages = Vec::from_iter(pages.map(|it| (it.path(), folder.join(it.file_name()))));

    for (_, path) in &pages {
        outputs::check(path, outputs::MAN_PAGE, [])?;
    }
    std::fs::create_dir_all(folder).map_err(Failure::cannot("create", folder))?;
    for (page, path) in &pages {
        tribunal_histories::file::copy(page, path).map_err(Failure::cannot("write", path))?;
    }

    note(&format!(
        "wrote man pages to the folder {}; `tribunal manual` lists the pages that it can print",
        folder.display()
    ));
    Ok(())
}

/// Lists the Markdown and JSON files in a folder and below it.
fn documents_in(folder: &'static Dir<'static>) -> Vec<Document> {
    let document = |entry: &'static DirEntry<'static>| {
        let path = entry.path().to_str()?;
        let json = || path.ends_with(".json").then_some(path);
        Some(Document {
            name: path.strip_suffix(".md").or_else(json)?,
            text: entry.as_file()?.contents_utf8()?,
        })
    };

    let own = folder.entries().iter().filter_map(document);
    let own = own.filter(|it| it.name != CONTENTS);
    own.chain(folder.dirs().flat_map(documents_in)).collect()
}

fn contents(documents: &[Document]) -> String {
    let width = documents.iter().map(|it| it.name.len()).max().unwrap_or(0);
    let mut text = String::new();
    for Document { name, text: page } in documents {
        let title = page.lines().next().and_then(|it| it.strip_prefix("# "));
        text += format!("{name:width$}  {}", title.unwrap_or_default()).trim_end();
        text.push('\n');
    }
    text + "\nPrint one with `tribunal manual NAME`."
}

/// Finds a document by its name, by the last part of that, or by a link such as `../guides/ci.md#github-actions`.
fn find(documents: &[Document], given: &str) -> Result<Document, Failure> {
    let path = given.split_once('#').map_or(given, |(path, _)| path);
    let name = path.trim_start_matches("../").trim_start_matches("docs/");
    let name = name.trim_end_matches(".md");

    match Vec::from_iter(documents.iter().filter(|it| it.is_called(name)))[..] {
        [only] => Ok(*only),
        [] => {
            let names = documents.iter().map(Document::last_part);
            let name = name.rsplit('/').next().unwrap_or(name);
            Err(Failure::usage(spelling::unknown("page ", name, names)))
        }
        ref several => {
            let names = Vec::from_iter(several.iter().map(|it| it.name));
            let names = names.join(" or ");
            Err(Failure::usage(format!(
                "several pages are called `{name}`; use {names}"
            )))
        }
    }
}
