//! A tiny key-value store and its client, for `tribunal audit file`. The first node stores everything, and the others
//! forward requests to it. It can also show the faults that such programs have.
//!
//! ```text
//! subject node LISTEN FIRST [FAULT]     serves at LISTEN; the first node is reached at FIRST, or is this one: "me"
//! subject client PORT [FAULT]           carries out what it is told, at the node that is reached at PORT
//! ```
//!
//! Each port may have a host before it, as in `10.0.0.1:7001`. Otherwise, it is on this host.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a program of its own: its standard output and error are what it is about"
)]

use std::collections::BTreeMap;
use std::error::Error;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::process::{Command, ExitCode};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde_json::{Value, json};

type Failure = Box<dyn Error + Send + Sync>;

/// The file in which the first node stores everything, in the folder in which it is started.
const LOG: &str = "log";

/// The file in which each node stores the port at which it listens.
const PORT: &str = "port";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let ended = match *words {
        ["node", ref rest @ ..] => node(rest),
        ["client", port, ref fault @ ..] => client(port, fault.first().copied()),
        _ => Err("usage: subject node LISTEN FIRST [FAULT] | client PORT [FAULT]".into()),
    };
    match ended {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// The store of the first node.
#[derive(Default)]
struct Store {
    values: BTreeMap<String, Value>,
    /// `None` if the node should forget its data.
    log: Option<File>,
    /// True if writes are on disk before they are answered.
    syncs: bool,
    served: u32,
    /// The last connection to the first node, if it should stay open.
    held: Option<TcpStream>,
}

/// The state of a node.
#[derive(Clone)]
struct Node {
    /// The address of the first node. `None` if this is the first node.
    first: Option<SocketAddr>,
    fault: Option<String>,
    store: Arc<Mutex<Store>>,
}

fn node(arguments: &[&str]) -> Result<u8, Failure> {
    let [listen, first, fault @ ..] = arguments else {
        return Err("a node wants LISTEN and FIRST".into());
    };
    let fault = fault.first().copied();
    if fault == Some("ends-at-start") {
        eprintln!("panic: I cannot begin");
        return Ok(3);
    }
    if fault == Some("goes-to-the-background") {
        Command::new(std::env::current_exe()?)
            .args(["node", listen, first])
            .spawn()?;
        return Ok(0);
    }
    let mut store = Store {
        syncs: fault == Some("syncs"),
        ..Store::default()
    };
    if fault != Some("forgets") {
        store.recover()?;
    }

    if fault == Some("never-serves") {
        eprintln!("still thinking");
        io::stdin().read_line(&mut String::new())?;
        loop {
            std::thread::park();
        }
    }
    let node = Node {
        first: address(first).ok(),
        fault: fault.map(str::to_owned),
        store: Arc::new(Mutex::new(store)),
    };
    fs::write(PORT, listen)?;
    let listener = TcpListener::bind(address(listen)?)?;
    for connection in listener.incoming() {
        let (node, connection) = (node.clone(), connection?);
        // If this fails, the client sees that the connection has ended.
        std::thread::spawn(move || node.serve(connection));
    }
    Ok(0)
}

impl Node {
    fn serve(&self, mut connection: TcpStream) -> Result<(), Failure> {
        for line in BufReader::new(connection.try_clone()?).lines() {
            let answer = self.answer(&line?)?;
            writeln!(connection, "{answer}")?;
        }
        Ok(())
    }

    fn answer(&self, line: &str) -> Result<Value, Failure> {
        let request: Value = serde_json::from_str(line)?;
        let mut store = self.store.lock().unwrap_or_else(PoisonError::into_inner);
        let key = request["key"].as_str().unwrap_or("register").to_owned();
        if let Some(first) = self.first {
            store.served += 1;
            if self.fault.as_deref() == Some("hangs") && store.served > 20 {
                drop(store);
                loop {
                    std::thread::park();
                }
            }
            let is_read = request["f"] == "read";
            let answers_itself = self.fault.as_deref() == Some("answers-itself");
            let remembers = self.fault.as_deref() == Some("remembers");
            let known = store.values.get(&key).cloned().unwrap_or_default();
            if let (true, "read", Some(known)) = (
                answers_itself,
                request["f"].as_str().unwrap_or_default(),
                store.values.get(&key),
            ) {
                return Ok(json!({"type": "ok", "value": known}));
            }
            drop(store);
            let answer = match self.ask_first(first, line) {
                // This mistake is visible only in a partition: the remembered value may be old.
                Err(_) if remembers && is_read => return Ok(json!({"type": "ok", "value": known})),
                answer => answer?,
            };
            if (answers_itself || remembers) && answer["value"].is_number() {
                let mut store = self.store.lock().unwrap_or_else(PoisonError::into_inner);
                store.values.insert(key, answer["value"].clone());
            }
            return Ok(answer);
        }

        store.served += 1;
        if self.fault.as_deref() == Some("forgets-and-ends") && store.served > 20 {
            if store.served > 60 {
                eprintln!("panic: where has it all gone?");
                end_now();
            }
            store.values.clear();
        }
        if self.fault.as_deref() == Some("takes-back") && request["f"] == "write" {
            store.carry_out(&request, key)?;
            return Ok(json!({"type": "fail", "error": "no majority"}));
        }
        if self.fault.as_deref() == Some("ends") && store.served > 20 {
            eprintln!("panic: twenty is enough");
            end_now();
        }
        store.carry_out(&request, key)
    }

    /// Forwards a request to the first node.
    fn ask_first(&self, first: SocketAddr, line: &str) -> Result<Value, Failure> {
        let mut stream = match self.fault.as_deref() {
            // Uses an IPv6 socket, as the JVM does.
            Some("remembers") => {
                let mapped = (Ipv4Addr::LOCALHOST.to_ipv6_mapped(), first.port());
                let stream = TcpStream::connect(mapped)?;
                stream.set_read_timeout(Some(Duration::from_millis(200)))?;
                stream
            }
            // Connects to the port at which the first node listens, and not to the one at which it should be reached.
            Some("goes-past") => connect(address(&fs::read_to_string(format!("../n1/{PORT}"))?)?)?,
            _ => connect(first)?,
        };

        let answer = ask(&mut stream, line)?;
        if self.fault.as_deref() == Some("goes-past") {
            let mut store = self.store.lock().unwrap_or_else(PoisonError::into_inner);
            store.held = Some(stream);
        }
        Ok(answer)
    }
}

#[expect(
    clippy::exit,
    clippy::disallowed_methods,
    reason = "a node that panics is wanted"
)]
fn end_now() {
    std::process::exit(7);
}

impl Store {
    /// Replays the log, and opens it for appending.
    fn recover(&mut self) -> Result<(), Failure> {
        let log = File::options().create(true).append(true).open(LOG)?;
        let mut length = 0;
        for line in fs::read(LOG)?.split_inclusive(|&byte| byte == b'\n') {
            let (Some(b'\n'), Ok((key, value))) = (line.last(), serde_json::from_slice(line))
            else {
                // A torn write was never acknowledged. It must go, or it would corrupt the next line.
                log.set_len(length)?;
                break;
            };
            self.values.insert(key, value);
            length += line.len() as u64;
        }

        // The last process may have been killed before its sync, and reads will return what it wrote.
        if self.syncs {
            log.sync_all()?;
            File::open(".")?.sync_all()?;
        }
        self.log = Some(log);
        Ok(())
    }

    fn carry_out(&mut self, request: &Value, key: String) -> Result<Value, Failure> {
        let known = self.values.get(&key).cloned().unwrap_or_default();
        let value = &request["value"];
        let new = match request["f"].as_str() {
            Some("read") => return Ok(json!({"type": "ok", "value": known})),
            Some("write") => value.clone(),
            Some("delete") => Value::Null,
            Some("cas") if known == value[0] => value[1].clone(),
            Some("cas") => return Ok(json!({"type": "fail", "error": "another value"})),
            _ => return Ok(json!({"type": "fail", "error": "not here"})),
        };
        if let Some(log) = &mut self.log {
            let line = format!("{}\n", serde_json::to_string(&(&key, &new))?);
            log.write_all(line.as_bytes())?;
            if self.syncs {
                log.sync_data()?;
            }
        }
        self.values.insert(key, new);
        Ok(json!({"type": "ok"}))
    }
}

/// Parses an address: `7001` on this host, or `10.0.0.1:7001`.
fn address(text: &str) -> Result<SocketAddr, Failure> {
    match text.parse::<u16>() {
        Ok(port) => Ok((Ipv4Addr::LOCALHOST, port).into()),
        Err(_) => Ok(text.parse()?),
    }
}

fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(2)))?;
    Ok(stream)
}

/// Sends a request over a connection. After an error, it is unknown whether the request was carried out.
fn ask(stream: &mut TcpStream, line: &str) -> Result<Value, Failure> {
    stream.write_all(format!("{line}\n").as_bytes())?;
    let mut answer = String::new();
    BufReader::new(stream).read_line(&mut answer)?;
    Ok(serde_json::from_str(&answer)?)
}

/// How long a slowly starting client does nothing. This is longer than an operation may take in the tests.
const START: Duration = Duration::from_millis(1_300);

#[expect(
    clippy::disallowed_methods,
    reason = "a program that starts slowly is wanted"
)]
fn pause(time: Duration) {
    std::thread::sleep(time);
}

fn client(port: &str, fault: Option<&str>) -> Result<u8, Failure> {
    let node = address(port)?;
    let mut connection = None;
    if fault == Some("ends") {
        eprintln!("panic: I have no idea how to do this");
        return Ok(4);
    }
    if fault == Some("starts-slowly") {
        pause(START);
    }

    for line in io::stdin().lines() {
        let line = line?;
        if fault == Some("never-connects") {
            println!("{}", json!({"type": "fail", "error": "connection refused"}));
            continue;
        }
        if fault == Some("speaks-rubbish") {
            eprintln!("warning: I am not sure about JSON");
            println!("The value is 3, I think.");
            continue;
        }

        // If the request was never sent, it has certainly failed. If it was sent and not answered, it may have
        // happened.
        let result = match connection.take().map_or_else(|| connect(node), Ok) {
            Err(error) => json!({"type": "fail", "error": error.to_string()}),
            Ok(mut stream) => match ask(&mut stream, &line) {
                Ok(answer) => {
                    connection = Some(stream);
                    answer
                }
                Err(error) => json!({"type": "info", "error": error.to_string()}),
            },
        };
        println!("{result}");
    }
    Ok(0)
}
