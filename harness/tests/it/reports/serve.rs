//! `tribunal serve`: shows the runs of a directory in a browser on this machine.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Stdio};
use std::thread;

use tribunal_test_needs::{needs, slow};

use crate::support::browser::{assert_fits_narrow_windows, shown, used};
use crate::support::invocation::Place;

/// Returns the answer of a server to a request.
pub(crate) fn get(stream: &mut TcpStream, path: &str, host: &str) -> String {
    let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

/// Starts a server for the runs in `runs`. Returns its address.
fn serve(place: &Place) -> (Child, String) {
    let mut command = place.command("serve runs --port 0");
    let mut server = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut first = String::new();
    let mut output = BufReader::new(server.stdout.take().unwrap());
    output.read_line(&mut first).unwrap();
    let address = first.split_whitespace().next().unwrap();
    let address = address.trim_start_matches("http://").to_owned();
    (server, address)
}

/// While a run is going on, the list can be searched, and the run's link leads to its progress.
#[needs(chromium)]
#[slow]
#[test]
fn a_run_that_goes_on_is_followed() {
    let place = Place::new();
    let failing = "simulate --bugs RD1 --properties none --seeds 0..9 --out-dir runs --quiet";
    place.run(failing).with(1);
    let endless = "simulate --seeds 0..100000000 --out-dir runs --quiet";
    let mut run = place.command(endless).spawn().unwrap();
    let (mut server, address) = serve(&place);
    let get = |path: &str| get(&mut TcpStream::connect(&address).unwrap(), path, &address);
    let list = loop {
        let list = get("/");
        if list.contains("<tr class=\"running\">") {
            break list;
        }
        thread::yield_now();
    };

    let (_, row) = list.split_once("<tr class=\"running\">").unwrap();
    let (_, link) = row.split_once("<a href=\"").unwrap();
    let (link, _) = link.split_once('"').unwrap();
    let progress = get(&format!("/{link}"));
    let shown = shown(&format!("http://{address}/{link}"));
    run.kill().unwrap();
    run.wait().unwrap();
    let (list_of_dead, dead) = (get("/"), get(&format!("/{link}")));
    server.kill().unwrap();
    server.wait().unwrap();

    assert!(
        list_of_dead.contains("<tr class=\"unfinished\">"),
        "{list_of_dead}"
    );
    assert!(dead.contains("it ended without a report"), "{dead}");
    assert!(progress.contains("Running"), "{progress}");
    assert!(progress.contains(" so far, "), "{progress}");
    assert!(shown.contains(" so far, "), "{shown}");
    assert!(list.contains("<img class=\"thumbnail\""), "{list}");

    // Runs the page's own script, and simulates typing.
    let typed = "<script>filter.value = 'had completed'; filter.oninput();</script></body>";
    let (_, page) = list.split_once("\r\n\r\n").unwrap();
    place.write("page.html", page.replace("</body>", typed));
    let address = format!("file://{}/page.html", place.path().display());
    let page = crate::support::browser::shown(&address);
    assert!(
        page.contains("<tr class=\"running\" hidden=\"\">"),
        "{page}"
    );
    assert!(page.contains("<tr class=\"invalid\">"), "{page}");
}

fn body(answer: &str) -> &str {
    answer.split_once("\r\n\r\n").unwrap().1
}

/// Filters a list of two runs by keyboard, selects the first, and goes back.
fn use_list(page: &str, first: &str) {
    let script = r##"
        const seen = () => note(`${text("#count")}, ${document.querySelectorAll(":checked").length}`);
        await type("#filter", "3");
        await type("#filter", "3..9");
        await press("#filter", "Enter");
        one("[name=run]").click();
        seen();
        await back();
        seen();
        await back();
        seen();"##;

    let expected = [
        &format!("#filter=3..9 run={first}: 1 of 2, 1"),
        "#filter=3..9: 1 of 2, 0",
        ": 2 of 2, 0",
    ];
    assert_eq!(used(page, "", script), expected);
    assert_fits_narrow_windows(page, &["tr.valid a", "#filter"]);
}

#[needs(chromium)]
#[slow]
#[test]
fn runs_are_listed_opened_and_compared() {
    let place = Place::new();
    for seeds in ["0..3", "3..9"] {
        let simulate = format!("simulate raft --seeds {seeds} --out-dir runs --quiet");
        place.run(&simulate).with(0);
    }
    let (mut server, address) = serve(&place);
    let address = &*address;
    let get = |path: &str, host: &str| {
        let mut stream = TcpStream::connect(address).unwrap();
        get(&mut stream, path, host)
    };
    let list = get("/", address);
    let names = list.split("value=\"").skip(1);
    let names: Vec<_> = names.map(|rest| rest.split('"').next().unwrap()).collect();
    let [one, other] = names[..] else {
        panic!("{list}")
    };
    assert!(get(&format!("/{one}/index.html"), address).contains("<b>VALID</b>"));
    let compared = get(&format!("/compare?run={one}&run={other}"), address);
    let runs = "<tr class=\"differs\"><td>runs</td><td>6</td><td>3</td></tr>";
    assert!(compared.contains(runs), "{compared}");
    let page = shown(&format!("http://{address}/"));
    assert_eq!(page.matches("<tr class=\"valid\">").count(), 2, "{page}");
    assert!(
        page.contains("tribunal simulate raft --seeds 3..9"),
        "{page}"
    );
    for (filter, count) in [("valid+3..9", "1 of 2"), ("invalid", "No run matches.")] {
        let page = shown(&format!("http://{address}/#filter={filter}"));
        assert!(page.contains(&format!(">{count}</span>")), "{page}");
    }

    use_list(body(&list), one);
    assert_fits_narrow_windows(body(&compared), &["tr.differs"]);

    assert!(shown(&format!("http://{address}/latest")).contains("<b>VALID</b>"));
    for path in ["/compare", "/missing"] {
        assert!(get(path, address).contains("All runs"), "{path}");
    }
    assert!(get("/", "evil.example").starts_with("HTTP/1.1 403"));
    server.kill().unwrap();
    server.wait().unwrap();

    let cleaned = place.run("clean --keep 1 --out-dir runs");
    cleaned.with(0).says("removed 1 run, kept 1");
}
