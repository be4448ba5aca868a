//! `tribunal serve`: the runs of a directory, in a browser on this machine.
//!
//! It listens only on loopback, and serves nothing outside its directory. It answers only requests that name it as
//! their host, so other web pages cannot read its content.

mod comparison;
pub(crate) mod host;
mod list;
mod unfinished;

use std::fs;
use std::io::Cursor;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use maud::html;
use percent_encoding::percent_decode_str;
use serde_json::Value as Json;
use tiny_http::{Header, Method, Request, Response, Server};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::pages::page as pages;
use tribunal_report::terminal::print;
use tribunal_session::options::OUT_DIR;

use self::unfinished::Unfinished;
use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        (
            "tribunal serve",
            "all runs in target/tribunal, at http://127.0.0.1:8340",
        ),
        (
            "tribunal serve night --port 0",
            "another directory, on any free port",
        ),
    ],
    common: &["port"],
    notes: "The page lists the runs with their verdicts, opens their reports, compares two runs, and follows one that \
            is still running.",
};

/// Browse the reports of all runs
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// The directory that holds the run folders
    #[arg(value_name = "DIR", default_value = OUT_DIR)]
    directory: PathBuf,

    /// The port on 127.0.0.1; 0 picks a free one
    #[arg(long, value_name = "PORT", default_value = "8340")]
    port: u16,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let root = fs::canonicalize(&args.directory);
    let root = root.map_err(Failure::cannot("read", &args.directory))?;
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, args.port));
    let server = Server::http(address).map_err(|error| {
        let why =
            format!("cannot listen on {address}: {error}; use `--port 0` to pick a free port");
        Failure::unavailable(why)
    })?;

    let address = server.server_addr().to_ip();
    let port = address.map_or(args.port, |address| address.port());
    print(&format!(
        "http://127.0.0.1:{port} serves the runs in {} (Ctrl-C to stop)",
        root.display()
    ));
    for request in server.incoming_requests() {
        let response = respond(&root, &request).into_response();
        // If the browser has closed the connection, it needs no answer.
        let _ = request.respond(response);
    }
    Ok(Exit::Valid)
}

#[derive(Debug, PartialEq)]
enum Reply {
    /// A content type, and the content.
    Content(&'static str, Vec<u8>),
    /// The path at which the content is.
    Redirect(String),
    /// A status, and the reason.
    Refusal(u16, &'static str),
}

impl Reply {
    fn page(page: String) -> Self {
        Self::Content(HTML, page.into_bytes())
    }

    fn into_response(self) -> Response<Cursor<Vec<u8>>> {
        let (status, kind, body, location) = match self {
            Self::Content(kind, body) => (200, kind, body, None),
            Self::Redirect(path) => (302, HTML, Vec::new(), Some(path)),
            Self::Refusal(status, why) => {
                let body = html! { p { a href="/" { "All runs" } } };
                (status, HTML, pages::plain(why, &body).into_bytes(), None)
            }
        };

        let headers = [
            ("Content-Type", kind),
            ("Content-Security-Policy", security_policy(kind)),
        ];
        let location = location.as_deref().map(|path| ("Location", path));
        let headers = headers.into_iter().chain(location);
        headers
            .flat_map(|(name, value)| Header::from_bytes(name, value))
            .fold(Response::from_data(body), Response::with_header)
            .with_status_code(status)
    }
}

const HTML: &str = "text/html; charset=utf-8";
const SVG: &str = "image/svg+xml";

/// Returns the content security policy of a document. A picture may have styles, but no scripts.
fn security_policy(kind: &str) -> &'static str {
    match kind {
        SVG => "default-src 'none'; style-src 'unsafe-inline'",
        _ => "default-src 'self' 'unsafe-inline'",
    }
}

fn respond(root: &Path, request: &Request) -> Reply {
    if !host::is_local(request) {
        let (status, why) = host::REFUSAL;
        return Reply::Refusal(status, why);
    }
    if *request.method() != Method::Get {
        return Reply::Refusal(405, "Only GET is supported");
    }

    let (path, query) = request.url().split_once('?').unwrap_or((request.url(), ""));
    match path {
        "/" => Reply::page(list::page(root)),
        "/compare" => comparison::page(root, query).map_or(
            Reply::Refusal(400, "Select exactly two runs to compare"),
            Reply::page,
        ),
        _ => file(root, path.trim_start_matches('/'))
            .unwrap_or(Reply::Refusal(404, "There is no such run or file")),
    }
}

fn file(root: &Path, path: &str) -> Option<Reply> {
    let inside = |place: &Path| {
        fs::canonicalize(place)
            .ok()
            .filter(|it| it.starts_with(root))
    };
    let run_at = |place: &Path| inside(place).filter(|it| it.join("run.json").exists());

    let place = root.join(decoded(path));
    if run_at(&place).is_some() {
        // The links of a report are relative to its folder.
        let report = format!("/{}/{REPORT}", path.trim_end_matches('/'));
        return Some(Reply::Redirect(report.replacen("//", "/", 1)));
    }

    let run = place.parent().filter(|_| place.ends_with(REPORT));
    if let Some(run) = run.and_then(run_at) {
        // The report of a run is written at its end.
        let page = if place.exists() {
            with_link_to_list(&fs::read_to_string(inside(&place)?).ok()?)
        } else {
            Unfinished::of(&run, &read(&run, "run.json")).page(&run)
        };
        return Some(Reply::page(page));
    }

    let place = inside(&place).filter(|it| it.is_file())?;
    if place.ends_with("history.html") {
        return Some(Reply::page(with_link_to_list(
            &fs::read_to_string(place).ok()?,
        )));
    }
    let kind = match place.extension().and_then(|name| name.to_str()) {
        Some("html") => HTML,
        Some("json") => "application/json",
        Some("svg") => SVG,
        // Everything that programs wrote is served as text, and never as a page.
        _ => "text/plain; charset=utf-8",
    };
    Some(Reply::Content(kind, fs::read(&place).ok()?))
}

/// A stored report has no such link, because it may be opened as a file.
fn with_link_to_list(report: &str) -> String {
    let header = r#"<header><nav aria-label="runs"><a href="/">All runs</a></nav>"#;
    report.replacen("<header>", header, 1)
}

/// Decodes `%20` and the like in a path.
fn decoded(path: &str) -> String {
    percent_decode_str(path).decode_utf8_lossy().into_owned()
}

fn read(run: &Path, name: &str) -> Json {
    tribunal_session::files::read_json(&run.join(name))
}

fn name_of(run: &Path) -> String {
    let name = run.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// Returns the path of a run below the served directory.
fn link_to(root: &Path, run: &Path) -> String {
    run.strip_prefix(root).unwrap_or(run).display().to_string()
}

/// The file name of a run's report.
const REPORT: &str = "index.html";

/// Returns the command that started a run, without the name of the program.
fn command_of(record: &Json) -> String {
    let command = record["command"].as_array().into_iter().flatten();
    let command: Vec<_> = command.skip(1).filter_map(Json::as_str).collect();
    command.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_outside_the_directory_is_served() {
        let folder = tempfile::tempdir().unwrap();
        let root = fs::canonicalize(folder.path()).unwrap().join("runs");
        fs::create_dir(&root).unwrap();
        fs::write(root.join("a b.txt"), "inside").unwrap();
        fs::write(folder.path().join("secret"), "outside").unwrap();
        std::os::unix::fs::symlink("../secret", root.join("link")).unwrap();

        let inside = Reply::Content("text/plain; charset=utf-8", b"inside".into());
        assert_eq!(file(&root, "a%20b.txt"), Some(inside));
        for path in ["../secret", "..%2Fsecret", "link", "", "/etc/hostname"] {
            assert_eq!(file(&root, path), None, "{path}");
        }
    }

    #[test]
    fn the_folder_of_a_run_leads_to_its_report_and_that_to_the_list() {
        let folder = tempfile::tempdir().unwrap();
        let root = fs::canonicalize(folder.path()).unwrap();
        fs::create_dir(root.join("run")).unwrap();
        fs::write(root.join("run/run.json"), "{}").unwrap();
        fs::write(root.join("run/index.html"), pages::plain("A", &html! {})).unwrap();
        std::os::unix::fs::symlink("run", root.join("latest")).unwrap();

        for path in ["latest", "latest/"] {
            let report = Reply::Redirect("/latest/index.html".to_owned());
            assert_eq!(file(&root, path), Some(report));
        }
        let Some(Reply::Content(HTML, page)) = file(&root, "latest/index.html") else {
            panic!("the report is not served");
        };
        assert!(String::from_utf8(page).unwrap().contains("All runs"));
    }
}
