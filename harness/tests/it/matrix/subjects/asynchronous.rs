//! An async service that hands out tickets, with one mistake for each fault. n1 issues them, and the other nodes ask it.

use std::io::Result;
use std::net::IpAddr;
use std::time::Duration;

use madsim::net::UdpSocket;
use madsim::time::{Instant, sleep, timeout};
use tokio::io::AsyncWriteExt;
use tribunal::asynchronous::{Client, Failed, Node, fs};
use tribunal::simulate_async;

use super::tickets::Tickets;
use crate::matrix::cell::{Outcome, Trial};

const PORT: u16 = 4000;
const REFUSED: u64 = 0;
const WORK: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_millis(150);

pub(crate) fn asynchronous(trial: Trial) -> Outcome {
    let simulation = simulate_async::<Tickets>()
        .nodes(3, move |node| serve(node, trial.mistake()))
        .clients(3, call)
        .workload(|_| ())
        .operations(60);
    Outcome::of_test(|| simulation.faults(trial.faults).seeds(trial.seeds(20)).run())
}

async fn call(client: Client, (): ()) -> std::result::Result<u64, Failed> {
    match ask(client.node()).await? {
        REFUSED => Err(Failed::surely("refused")),
        ticket => Ok(ticket),
    }
}

async fn ask(node: IpAddr) -> Result<u64> {
    let socket = UdpSocket::bind("0.0.0.0:0").await?;
    socket.send_to((node, PORT), &[]).await?;

    let mut ticket = [0; 8];
    socket.recv_from(&mut ticket).await?;
    Ok(u64::from_le_bytes(ticket))
}

async fn serve(node: Node, mistake: &str) -> Result<()> {
    let socket = UdpSocket::bind((node.ip(), PORT)).await?;
    let issuer = node.nodes()[0];
    let mut last = fs::read("log").await.map_or(0, |log| log.len() as u64);

    loop {
        let (_, sender) = socket.recv_from(&mut []).await?;
        let ticket = if node.ip() == issuer {
            Some(issue(&mut last, mistake).await)
        } else {
            relay(issuer, &mut last, mistake).await
        };
        if let Some(ticket) = ticket {
            socket.send_to(sender, &ticket.to_le_bytes()).await?;
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "madsim simulates this clock")]
async fn issue(last: &mut u64, mistake: &str) -> u64 {
    let (ticket, reserved) = (*last + 1, Instant::now());
    sleep(WORK).await;
    if reserved.elapsed() > TIMEOUT {
        // Mistake: uses a number whose reservation has expired.
        return if mistake == "pause" { ticket } else { REFUSED };
    }

    // Mistake: counts only in memory.
    if mistake != "kill" && append(mistake).await.is_err() {
        // Mistake: ignores a failed write.
        return if mistake == "full-disk" {
            ticket
        } else {
            REFUSED
        };
    }
    *last = ticket;
    ticket
}

/// Adds a byte to the log, whose length is the last ticket.
async fn append(mistake: &str) -> Result<()> {
    let mut options = fs::OpenOptions::new();
    let mut log = options.create(true).append(true).open("log").await?;
    log.write_all(b".").await?;
    log.flush().await?;

    // Mistake: does not sync.
    if mistake != "disk" {
        log.sync_data().await?;
    }
    Ok(())
}

/// Asks the issuer. Returns `None` if the outcome is unknown.
async fn relay(issuer: IpAddr, last: &mut u64, mistake: &str) -> Option<u64> {
    let attempt = async || timeout(TIMEOUT, ask(issuer)).await.ok()?.ok();
    *last = match (attempt().await, mistake) {
        // Mistake: asks again, although perhaps only the reply was lost.
        (None, "packet") => attempt().await?,
        // Mistake: takes a silent issuer for dead, and continues its numbers.
        (None, "partition") => *last + 1,
        (ticket, _) => ticket?,
    };
    Some(*last)
}
