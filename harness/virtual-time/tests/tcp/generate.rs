//! Writes the script of a seed, in the steps of `run.c`. Any part of a script is a script too.

use fastrand::Rng;

/// After this many milliseconds, a script only looks at what has become of its sockets.
const DURATION_MAX: u32 = 9000;

const SERVER: u8 = 1;

/// Groups of options for both ends of a connection.
const OPTIONS: &[&[&str]] = &[
    &["timeout 1000"],
    &["timeout 2500"],
    &["idle 1", "interval 1", "probes 2", "keepalive 1"],
    &["keepalive 1", "idle 2", "interval 1", "probes 1"],
    &["idle 1", "interval 1", "timeout 2500", "keepalive 1"],
    &["no-delay 1"],
    &["low-water 50"],
    &["linger2 1"],
    &["linger2 -1"],
    &["syn-count 1"],
];

#[derive(Clone, Copy)]
struct Socket {
    name: char,
    host: u8,
}

struct Generator {
    rng: Rng,
    steps: Vec<String>,
    duration: u32,
    names: std::ops::RangeInclusive<char>,
    listener: Option<Socket>,
    sockets: Vec<Socket>,
    /// The sockets that are left alone until the end.
    watched: Vec<Socket>,
    /// The host without power.
    dead: Option<u8>,
    /// The hosts that have tried to reach the server.
    clients: Vec<u8>,
}

pub(crate) fn script(seed: u64) -> Vec<String> {
    let mut generator = Generator {
        rng: Rng::with_seed(seed),
        steps: Vec::new(),
        duration: 0,
        names: 'a'..='z',
        listener: None,
        sockets: Vec::new(),
        watched: Vec::new(),
        dead: None,
        clients: Vec::new(),
    };

    generator.listen();
    if seed.is_multiple_of(2) {
        generator.mix();
    } else {
        generator.outage();
    }
    generator.conclude();
    generator.steps
}

impl Generator {
    fn add(&mut self, step: impl Into<String>) {
        self.steps.push(step.into());
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.rng.usize(..choices.len())]
    }

    fn name(&mut self) -> char {
        self.names.next().expect("a short script")
    }

    fn wait(&mut self) -> u32 {
        let milliseconds = 100 * self.pick(&[1, 3, 5, 11, 14, 19, 24, 38]);
        self.duration += milliseconds;
        milliseconds
    }

    /// Adds steps of all kinds, in any order.
    fn mix(&mut self) {
        if self.rng.u8(..4) > 0 {
            self.connect();
            self.accept();
        }
        for _ in 0..self.rng.u8(6..20) {
            if self.duration < DURATION_MAX {
                self.step();
            }
        }
    }

    /// Adds one connection, on which calls are made during an outage that outlasts its timers. A mix seldom does that.
    fn outage(&mut self) {
        self.connect_from(2);
        self.accept();
        for socket in self.sockets.clone() {
            self.set_options(socket.name);
        }
        self.calls(0..3);

        match self.rng.u8(..8) {
            0 => self.kill("off"),
            _ => self.cut(2),
        }
        for socket in self.sockets.clone() {
            if self.rng.bool() {
                self.add(format!("send {} 30", socket.name));
            }
        }
        match self.rng.u8(..4) {
            0 => self.kill("kill"),
            _ => self.calls(1..4),
        }
        let milliseconds = self.pick(&[600, 2400, 3900, 4600]);
        self.add(format!("wait {milliseconds}"));
    }

    fn calls(&mut self, count: std::ops::Range<u8>) {
        for _ in 0..self.rng.u8(count) {
            if !self.sockets.is_empty() {
                self.call();
            }
        }
    }

    fn step(&mut self) {
        match self.rng.u8(..100) {
            0..11 => self.cut(2),
            11..14 => self.cut(3),
            14..21 => self.add("heal"),
            21..24 => self.kill("kill"),
            24..28 if self.dead.is_none() => self.kill("off"),
            24..32 => self.recover(),
            32..41 => self.connect(),
            41..47 => self.accept(),
            47..48 => self.close_listener(),
            48..56 => {
                let milliseconds = self.wait();
                self.add(format!("wait {milliseconds}"));
            }
            _ if self.sockets.is_empty() => self.connect(),
            _ => self.call(),
        }
    }

    fn call(&mut self) {
        let index = self.rng.usize(..self.sockets.len());
        let name = self.sockets[index].name;
        let step = match self.rng.u8(..100) {
            0..28 => format!("send {name} {}", self.pick(&[1, 30, 100, 1000])),
            28..33 => format!("fill {name}"),
            33..45 => format!("receive {name}"),
            45..57 => format!(
                "shutdown {name} {}",
                self.pick(&["read", "write", "write", "both"])
            ),
            57..70 => {
                self.sockets.remove(index);
                let step =
                    self.pick(&["close _", "close _", "close _", "linger _ 0", "linger _ 1"]);
                step.replace('_', &name.to_string())
            }
            70..84 => format!(
                "poll {name} {} {}",
                self.pick(&["in", "in", "out"]),
                self.wait()
            ),
            84..90 => return self.set_options(name),
            90..92 if self.sockets[index].host != SERVER && self.dead.is_none() => {
                format!("connect {name} {SERVER}")
            }
            _ => format!(
                "{} {name}",
                self.pick(&["state", "error", "queues", "peer"])
            ),
        };
        self.add(step);
    }

    fn set_options(&mut self, name: char) {
        // Timers of whole seconds would expire together, in an order that Linux's rounding decides.
        let options = self.pick(OPTIONS);
        let ties = |set: &str, other: &str| {
            options.contains(&set) && self.steps.iter().any(|it| it.ends_with(other))
        };
        if ties("linger2 1", "keepalive 1") || ties("keepalive 1", "linger2 1") {
            return;
        }

        for option in options {
            self.add(format!("set {name} {option}"));
        }
    }

    fn open(&mut self, host: u8) -> Socket {
        let name = self.name();
        self.add(format!("socket {name} {host}"));
        while self.rng.u8(..5) < 2 {
            self.set_options(name);
        }
        Socket { name, host }
    }

    fn listen(&mut self) {
        let listener = self.open(SERVER);
        if self.rng.u8(..10) == 0 {
            self.add(format!("set {} defer 1", listener.name));
        }
        let backlog = self.pick(&[0, 1, 8, 8]);
        self.add(format!("listen {} {backlog}", listener.name));
        self.listener = Some(listener);
    }

    fn close_listener(&mut self) {
        if let Some(listener) = self.listener.take() {
            self.add(format!("close {}", listener.name));
        }
    }

    fn connect(&mut self) {
        let host = self.pick(&[2, 2, 2, 2, 3]);
        match self.dead {
            Some(SERVER) => self.connect_to_dead_server(),
            dead if dead == Some(host) || self.watched.iter().any(|it| it.host == host) => {}
            _ => self.connect_from(host),
        }
    }

    /// Avoids two differences that the manual lists. Linux gives no `EHOSTUNREACH` while it remembers the server's link
    /// address. And the wait for that address delays the host's other connections, and makes the network seem slow.
    fn connect_to_dead_server(&mut self) {
        if self.clients.contains(&3) {
            return;
        }

        self.connect_from(3);
        let socket = self.sockets.pop().expect("the new socket");
        self.watched.push(socket);
        let milliseconds = self.wait();
        self.add(format!("poll {} out {milliseconds}", socket.name));
    }

    fn connect_from(&mut self, host: u8) {
        let socket = self.open(host);
        self.add(format!("connect {} {SERVER}", socket.name));
        self.sockets.push(socket);
        self.clients.push(host);
    }

    fn accept(&mut self) {
        if let Some(listener) = self.listener {
            let name = self.name();
            self.add(format!("accept {} {name}", listener.name));
            self.sockets.push(Socket { name, host: SERVER });
        }
    }

    fn cut(&mut self, client: u8) {
        let links = [(client, SERVER), (SERVER, client)];
        for (from, to) in self.pick(&[&links[..], &links[..1], &links[1..]]) {
            self.add(format!("cut {from} {to}"));
        }
    }

    fn kill(&mut self, verb: &str) {
        let host = self.pick(&[SERVER, 2]);
        self.add(format!("{verb} {host}"));
        self.sockets.retain(|it| it.host != host);
        self.listener = self.listener.filter(|it| it.host != host);
        if verb == "off" {
            self.dead = Some(host);
        }
    }

    fn recover(&mut self) {
        if let Some(host) = self.dead.take() {
            self.add(format!("on {host}"));
        }
        if self.listener.is_none() {
            self.listen();
        }
    }

    /// Ends the faults, and shows what each socket notices, first by waiting and then by sending.
    fn conclude(&mut self) {
        if self.rng.u8(..5) > 0 {
            self.add("heal");
            self.recover();
        }
        self.sockets.append(&mut self.watched);
        self.accept();
        if let Some(socket) = self.rng.choice(&self.sockets).copied() {
            self.add(format!("poll {} in 3800", socket.name));
        }
        self.accept();

        for template in [
            "state _;queues _;poll _ in 0;poll _ out 0;receive _",
            "send _ 10",
            "receive _;error _",
        ] {
            for socket in self.sockets.clone() {
                let steps = template.replace('_', &socket.name.to_string());
                self.steps.extend(steps.split(';').map(String::from));
            }
        }
    }
}
