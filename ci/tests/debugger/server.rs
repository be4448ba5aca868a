//! A register behind Redis's protocol, with a thread for each client. Usage: `server PORT LOG`

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Mutex;

struct Register {
    stored: Option<String>,
    writes: u32,
}

static REGISTER: Mutex<Register> = Mutex::new(Register {
    stored: None,
    writes: 0,
});

fn apply_write(register: &mut Register, value: String) {
    register.writes += 1;
    eprintln!("write {} stored {value}", register.writes);
    register.stored = Some(value);
}

fn serve(mut connection: &TcpStream, is_verbose: bool) -> Option<()> {
    let mut lines = BufReader::new(connection).lines().map_while(Result::ok);
    loop {
        let count: usize = lines.next()?[1..].parse().ok()?;
        let last = lines.nth(2 * count - 1)?;
        if is_verbose {
            eprintln!("request of {count} words");
        }
        let mut register = REGISTER.lock().ok()?;
        if count == 2 {
            apply_write(&mut register, last);
        }
        let reply = match &register.stored {
            Some(value) => format!("${}\r\n{value}\r\n", value.len()),
            None => "$-1\r\n".to_owned(),
        };
        connection.write_all(reply.as_bytes()).ok()?;
    }
}

fn main() -> std::io::Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let is_verbose = arguments[2] == "debug";
    for connection in TcpListener::bind(format!("0.0.0.0:{}", arguments[1]))?.incoming() {
        let connection = connection?;
        std::thread::spawn(move || serve(&connection, is_verbose));
    }
    Ok(())
}
