//! A broker that leases jobs to workers. Each connection carries one request and one reply:
//!
//! | request | reply |
//! |---|---|
//! | `put 7` | `ok`, or `full` |
//! | `take` | `7`, or `none` |
//! | `done 7` | `ok` |
//! | `count` | the number of open jobs |
//!
//! With `BUG=1`, a job that is finished twice frees two places. Every reply is still right, so only an assertion sees it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use antithesis_sdk::prelude::*;
use serde_json::json;

const LOG: &str = "/var/lib/broker/log";
const LEASE: Duration = Duration::from_millis(500);
const PLACES: usize = 1_000;

struct Broker {
    log: File,
    /// The open jobs, each with the time at which it was last leased.
    jobs: BTreeMap<u64, Option<Instant>>,
    free_places: usize,
    has_bug: bool,
}

impl Broker {
    fn apply(&mut self, request: &str) {
        let Some((verb, Ok(job))) = request
            .split_once(' ')
            .map(|(verb, job)| (verb, job.parse()))
        else {
            return;
        };
        if verb == "put" {
            self.free_places -= usize::from(self.jobs.insert(job, None).is_none());
        } else {
            let was_open = self.jobs.remove(&job).is_some();
            assert_sometimes!(!was_open, "a job is finished twice");
            self.free_places += usize::from(was_open || self.has_bug);
        }

        let details = json!({"open": self.jobs.len(), "free": self.free_places});
        assert_always!(
            self.jobs.len() + self.free_places == PLACES,
            "each place is free or has a job",
            &details
        );
    }

    fn take(&mut self) -> Option<u64> {
        let is_free = |leased: &Option<Instant>| leased.is_none_or(|at| at.elapsed() > LEASE);
        let (job, leased) = self.jobs.iter_mut().find(|(_, leased)| is_free(leased))?;
        assert_sometimes!(leased.is_some(), "a lease expires");
        *leased = Some(Instant::now());
        Some(*job)
    }

    fn serve(&mut self, mut stream: TcpStream) -> io::Result<()> {
        let mut line = String::new();
        stream.set_read_timeout(Some(LEASE))?;
        BufReader::new(&stream).read_line(&mut line)?;

        let reply = match line.trim() {
            "take" => self.take().map_or("none".to_owned(), |job| job.to_string()),
            "count" => self.jobs.len().to_string(),
            request if request.starts_with("put") && self.free_places == 0 => "full".to_owned(),
            request => {
                println!("{request}");
                self.log.write_all(format!("\n{request}").as_bytes())?;
                self.log.sync_data()?;
                self.apply(request);
                "ok".to_owned()
            }
        };
        stream.write_all(format!("{reply}\n").as_bytes())
    }
}

fn main() -> io::Result<()> {
    antithesis_init();
    let mut broker = Broker {
        log: File::options().create(true).append(true).open(LOG)?,
        jobs: BTreeMap::new(),
        free_places: PLACES,
        has_bug: std::env::var("BUG").is_ok_and(|it| it == "1"),
    };
    std::fs::read_to_string(LOG)?
        .lines()
        .for_each(|request| broker.apply(request));

    let listener = TcpListener::bind("0.0.0.0:7000")?;
    lifecycle::setup_complete(&json!({}));
    for stream in listener.incoming() {
        if let Err(error) = broker.serve(stream?) {
            println!("a request failed: {error}");
        }
    }
    Ok(())
}
