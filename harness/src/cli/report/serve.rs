//! `tribunal serve`: the runs of a directory, in a browser on this machine.
//!
//! It listens only on loopback, and serves nothing outside its directory. It answers only requests that name it as
//! their host, so other web pages cannot read its content.

pub(crate) mod host;
mod unfinished;

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use maud::{Html, html};
use percent_encoding::percent_decode_str;
use serde_json::Value as Json;
use tiny_http::{Header, Method, Request, Response, Server};
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::SortedMap;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::folder::{check_version, is_in_use};
use tribunal_report::pages::page as pages;
use tribunal_report::terminal::print;
use tribunal_session::options::OUT_DIR;

use self::unfinished::Unfinished;
use crate::cli::files::clean::runs;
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
        let response = match respond(&root, &request) {
            Ok((kind, body)) => {
                let headers = [
                    ("Content-Type", kind),
                    ("Content-Security-Policy", security_policy(kind)),
                ];
                let headers = headers.map(|(name, value)| Header::from_bytes(name, value));
                let response = Response::from_data(body);
                headers
                    .into_iter()
                    .flatten()
                    .fold(response, Response::with_header)
            }
            Err((status, why)) => Response::from_string(why).with_status_code(status),
        };
        // If the browser has closed the connection, it needs no answer.
        let _ = request.respond(response);
    }
    Ok(Exit::Valid)
}

/// Either a content type and the content, or a status and the reason.
type Reply = Result<(&'static str, Vec<u8>), (u16, &'static str)>;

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
        return Err(host::REFUSAL);
    }
    if *request.method() != Method::Get {
        return Err((405, "only GET is supported"));
    }
    let (path, query) = request.url().split_once('?').unwrap_or((request.url(), ""));
    match path {
        "/" => Ok((HTML, list(root).into_bytes())),
        "/compare" => compared(root, query).map(|page| (HTML, page.into_bytes())),
        _ => file(root, path.trim_start_matches('/')),
    }
}

fn file(root: &Path, path: &str) -> Reply {
    let missing = (404, "not found");
    let place = root.join(decoded(path));
    let Ok(place) = fs::canonicalize(&place) else {
        // The report of a run is written at its end.
        let run = place.parent().filter(|_| place.ends_with(REPORT));
        let run = run.and_then(|run| fs::canonicalize(run).ok());
        let run = run.filter(|run| run.starts_with(root) && run.join("run.json").exists());
        let page = run.map(|run| Unfinished::of(&run, &read(&run, "run.json")).page(&run));
        return Ok((HTML, page.ok_or(missing)?.into_bytes()));
    };
    if !place.starts_with(root) || !place.is_file() {
        return Err(missing);
    }

    let kind = match place.extension().and_then(|name| name.to_str()) {
        Some("html") => HTML,
        Some("json") => "application/json",
        Some("svg") => SVG,
        // Everything that programs wrote is served as text, and never as a page.
        _ => "text/plain; charset=utf-8",
    };
    let body = fs::read(&place).map_err(|_| missing)?;
    Ok((kind, body))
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

fn list(root: &Path) -> String {
    let runs = runs(root).unwrap_or_default();
    let records = runs.iter().map(|run| read(run, "run.json"));
    let records: Vec<_> = records.collect();
    let is_running = |(run, record): (&PathBuf, &Json)| record["ended"].is_null() && is_in_use(run);
    let is_running = runs.iter().zip(&records).any(is_running);
    let body = html! {
        form action="compare" {
            nav {
                input #filter type="search" placeholder="filter" aria-label="filter"; " "
                button { "Compare two" }
            }
            table.runs.list {
                tr { th {} th { "Started" } th { "Verdict" } th { "Summary" } th {} th { "Runs" } th { "Duration" } }
                @for (run, record) in runs.iter().zip(&records) { (row(root, run, record)) }
            }
        }
        script {
            (Html::from_already_escaped_const(FILTER))
            // A page about a running sweep reloads itself, unless the user is typing.
            @if is_running { (Html::from_already_escaped_const(RELOAD)) }
        }
    };
    pages::plain("Runs", &body)
}

const RELOAD: &str = "setInterval(() => {
if (!filter.value && !document.querySelector(':checked')) location.reload();
}, 4000);";

const FILTER: &str = r#"
const filter = document.getElementById("filter");
filter.oninput = () => document.querySelectorAll("tr[class]").forEach((row) => {
row.hidden = !row.textContent.toLowerCase().includes(filter.value.toLowerCase());
});
"#;

fn row(root: &Path, run: &Path, record: &Json) -> Html {
    if let Err(newer) = check_version(run) {
        return html! { tr { td colspan="7" { (newer.message) } } };
    }

    let (name, verdict) = (link_to(root, run), read(run, "verdict.json"));
    let conclusion = &verdict["conclusion"];
    let answer = conclusion["answer"].as_str();
    let unfinished = answer.is_none().then(|| Unfinished::of(run, record));
    let is_running = unfinished.as_ref().is_some_and(|it| it.is_running);
    let answer = answer.unwrap_or(if is_running { "running" } else { "unfinished" });
    let finding = &verdict["findings"][0];
    let finding = finding["sentence"]
        .as_str()
        .or(finding["headline"].as_str());
    let what = finding.or_else(|| conclusion["what"].as_str());
    let runs = unfinished.as_ref().map(|it| it.runs.len() as u64);
    let runs = runs.or(record["runs"].as_u64()).unwrap_or_default();
    let picture = run.join(PICTURE).exists();
    let ms = unfinished
        .as_ref()
        .and_then(|it| Some(it.elapsed?.as_millis() as f64));
    let ms = ms.or(conclusion["elapsed_ms"].as_f64());
    let started = record["started"].as_str().unwrap_or_default();
    html! {
        tr class=(answer) {
            td { input type="checkbox" name="run" value=(name) aria-label="compare"; }
            td { (started.chars().take(19).collect::<String>()) }
            td { b { (answer) } }
            td {
                a href={ (name) "/index.html" } { (what.unwrap_or(&command_of(record))) }
                @if let Some(unfinished) = &unfinished { br; (unfinished.status) }
            }
            td {
                @if picture {
                    a href={ (name) "/index.html" } {
                        img.thumbnail src={ (name) "/" (PICTURE) } loading="lazy" alt="diagram of the failure";
                    }
                }
            }
            td { (grouped(runs)) }
            td { (ms.map_or_else(String::new, |ms| format!("{:.1} s", ms / 1e3))) }
        }
    }
}

/// The picture of the failure, in the folder of a run.
const PICTURE: &str = "failure.svg";

/// The file name of a run's report.
const REPORT: &str = "index.html";

/// Returns the command that started a run, without the name of the program.
fn command_of(record: &Json) -> String {
    let command = record["command"].as_array().into_iter().flatten();
    let command: Vec<_> = command.skip(1).filter_map(Json::as_str).collect();
    command.join(" ")
}

/// Returns a page that compares two runs: their results, and the numbers that differ.
fn compared(root: &Path, query: &str) -> Result<String, (u16, &'static str)> {
    let all = runs(root).unwrap_or_default();
    let named = |name: &str| all.iter().find(|run| link_to(root, run) == decoded(name));
    let parts = query.split('&');
    let wanted = parts.filter_map(|part| part.strip_prefix("run="));
    let found: Vec<_> = wanted.filter_map(named).collect();
    // The names come from the address, so only names of existing runs are accepted.
    let [one, other] = &*found else {
        return Err((400, "select exactly two runs"));
    };

    let [first, second] = [one, other].map(|run| outcome(run));
    let outcomes = first.into_iter().zip(second);
    let outcomes = outcomes.map(|((name, one), (_, other))| (name.to_owned(), [one, other]));
    let mut numbers: SortedMap<String, [String; 2]> = SortedMap::new();
    for (place, run) in found.iter().enumerate() {
        let totals = &read(run, "verdict.json")["conclusion"]["totals"];
        flatten("", totals, &mut |path, text| {
            numbers.entry(path).or_default()[place] = text
        });
    }
    let mut rows: Vec<_> = outcomes.chain(numbers).collect();
    let all = rows.len();
    // If a run has no entry for something, it was never counted there.
    let is_zero = |text: &str| matches!(text, "" | "0");
    rows.retain(|(_, [one, other])| one != other && !(is_zero(one) && is_zero(other)));
    let same = counted((all - rows.len()) as u64, "row");
    let body = html! {
        p { a href="/" { "All runs" } }
        table.runs.compared {
            tr {
                th {}
                @for run in [one, other].map(|run| link_to(root, run)) { th { a href={ (run) "/index.html" } { (run) } } }
            }
            @for (name, [one, other]) in &rows {
                tr.differs { td { (name) } td { (one) } td { (other) } }
            }
        }
        p.facts { "Not shown: " (same) " with equal values." }
    };
    Ok(pages::plain("Comparison", &body))
}

/// Returns the outcome of a run, with the most important facts first.
fn outcome(run: &Path) -> [(&'static str, String); 5] {
    let (record, verdict) = (read(run, "run.json"), read(run, "verdict.json"));
    let conclusion = &verdict["conclusion"];
    let findings = verdict["findings"].as_array().into_iter().flatten();
    let wrong = findings.filter_map(|finding| finding["sentence"].as_str());
    let seconds = conclusion["elapsed_ms"].as_f64().unwrap_or_default() / 1e3;
    [
        (
            "verdict",
            conclusion["answer"].as_str().unwrap_or("none").to_owned(),
        ),
        ("failures", wrong.collect::<Vec<_>>().join("; ")),
        (
            "configuration",
            conclusion["what"].as_str().unwrap_or_default().to_owned(),
        ),
        ("command", command_of(&record)),
        ("duration", format!("{seconds:.1} s")),
    ]
}

/// Calls `row` with every number and text in an object, and with its path.
fn flatten(path: &str, value: &Json, row: &mut dyn FnMut(String, String)) {
    let below = |name: &str| match path {
        "" => name.to_owned(),
        path => format!("{path} · {name}"),
    };
    match value {
        Json::Object(fields) => {
            for (name, value) in fields {
                flatten(&below(name), value, row);
            }
        }
        // Probes are compared by their names, not by their positions.
        Json::Array(entries) if entries.iter().all(|entry| entry["probe"].is_string()) => {
            for entry in entries {
                let probe = entry["probe"].as_str().unwrap_or_default();
                flatten(&below(probe), &entry["runs"], row);
            }
        }
        Json::String(text) => row(path.to_owned(), text.clone()),
        Json::Null => {}
        other => row(path.to_owned(), other.to_string()),
    }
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
        assert_eq!(file(&root, "a%20b.txt").unwrap().1, b"inside");
        for path in ["../secret", "..%2Fsecret", "link", "", "/etc/hostname"] {
            assert_eq!(file(&root, path).unwrap_err().0, 404, "{path}");
        }
    }

    #[test]
    fn the_runs_of_tests_are_listed() {
        let root = tempfile::tempdir().unwrap();
        let test = root.path().join("test");
        let run = tribunal_report::directory::run_directory(&test, "a").unwrap();
        let link = format!(
            "href=\"test/{}/index.html",
            run.file_name().unwrap().display()
        );
        drop(tribunal_report::folder::RunFolder::at(
            &test,
            run,
            &[],
            Default::default(),
        ));
        assert!(list(root.path()).contains(&link));
    }
}
