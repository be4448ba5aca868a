//! `tribunal init`: writes a small project whose audit passes. Its files are the templates in this folder.

use std::fs;
use std::path::PathBuf;

use tribunal_engine::util::command::quoted;
use tribunal_histories::file;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::terminal::print;

use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal init python", "in the current directory"),
        ("tribunal init go my-store", "in a new directory"),
        ("tribunal init jobs", "a job queue with workers"),
        ("tribunal init raft", "a small Raft; also paxos and zab"),
    ],
    common: &[],
    notes: "The project is a key-value store with three nodes, a client, a subject file with its schema, a test and a GitHub workflow. \
            With `jobs`, it is a job queue in Python. With `raft`, `paxos` or `zab`, it is a small implementation of that protocol. \
            `maelstrom` and `compose` write the examples of their guides. \
            No existing file is overwritten.",
};

/// Write a small working project to start from
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// The language of the server, the client and the test; or `jobs` for a job queue; or the example of a guide
    #[arg(default_value = "python", value_parser = SCAFFOLDS.map(|scaffold| scaffold.language))]
    language: String,

    /// The directory of the project
    #[arg(default_value = ".")]
    directory: PathBuf,
}

struct Scaffold {
    language: &'static str,
    system: &'static System,
    /// The paths and contents of the files that only this language has.
    files: &'static [(&'static str, &'static str)],
    /// The values of the placeholders in the shared files.
    values: &'static [(&'static str, &'static str)],
    test: &'static str,
    /// What the test needs besides the binary and the language's own tools, as the end of a sentence.
    test_needs: &'static str,
}

/// The system that a project tests, in any language.
struct System {
    description: &'static str,
    bug: &'static str,
    files: &'static [(&'static str, &'static str)],
    /// The commands to try first.
    next: &'static str,
}

const STORE: System = System {
    description: "a key-value store with three nodes",
    bug: "stale-reads",
    files: &[
        ("subject.toml", include_str!("subject.toml")),
        ("README.md", include_str!("readme.md")),
        SCHEMA,
        IGNORED,
        WORKFLOW,
    ],
    next: include_str!("next.txt"),
};

const QUEUE: System = System {
    description: "a job queue with two workers",
    bug: "early-ack",
    files: &[
        ("subject.toml", include_str!("jobs/subject.toml")),
        ("README.md", include_str!("jobs/readme.md")),
        SCHEMA,
        IGNORED,
        WORKFLOW,
    ],
    next: include_str!("next.txt"),
};

const SCHEMA: (&str, &str) = (
    "subject.schema.json",
    include_str!("../../../../manual/reference/subject.schema.json"),
);
const IGNORED: (&str, &str) = (".gitignore", "target/\n__pycache__/\n");
const WORKFLOW: (&str, &str) = (
    ".github/workflows/tribunal.yml",
    include_str!("workflow.yml"),
);

/// Returns the name and the text of a file in `examples`.
macro_rules! example {
    ($folder:literal, $name:literal) => {
        (
            $name,
            include_str!(concat!("../../../../examples/", $folder, "/", $name)),
        )
    };
}

const RAFT: System = System {
    description: "a Raft that prints protocol events",
    bug: "",
    files: &[
        example!("events", "raft.py"),
        example!("events", "replica.py"),
        example!("consensus", "store.py"),
        example!("consensus", "subject.toml"),
    ],
    next: include_str!("consensus/raft.txt"),
};

const PAXOS: System = System {
    description: "a Paxos that prints protocol events",
    bug: "",
    files: &[
        example!("events", "synod.py"),
        example!("events", "paxos.go"),
    ],
    next: include_str!("consensus/paxos.txt"),
};

const ZAB: System = System {
    description: "a ZAB that prints protocol events",
    bug: "",
    files: &[
        example!("events", "zab.py"),
        example!("events", "replica.py"),
    ],
    next: include_str!("consensus/zab.txt"),
};

const MAELSTROM: System = System {
    description: "programs for Maelstrom's workloads",
    bug: "",
    files: &[
        example!("maelstrom/python", "maelstrom.py"),
        example!("maelstrom/python", "echo.py"),
        example!("maelstrom/python", "broadcast.py"),
        example!("maelstrom/python", "lin_kv.py"),
    ],
    next: "  tribunal audit maelstrom -w echo -- python3 echo.py",
};

const COMPOSE: System = System {
    description: "a Compose file with a broker and its workers",
    bug: "",
    files: &[
        example!("compose", "compose.yaml"),
        example!("compose", "build-image.py"),
        example!("compose", "worker.py"),
        example!("compose", "tests/jobs/eventually_drained.py"),
        example!("compose", "tests/jobs/parallel_driver_put.sh"),
        ("broker/Cargo.toml", include_str!("compose/manifest.toml")),
        ("broker/src/main.rs", include_str!("compose/broker.rs.txt")),
    ],
    next: include_str!("compose/next.txt"),
};

/// `cargo install` does not install the Python package.
const PYTEST_NEEDS: &str =
    ", after `pip install pytest PATH`, where PATH is Tribunal's wheel or clone";

// Manifests have other names here, because cargo would take a folder with a Cargo.toml for another package.
const SCAFFOLDS: [Scaffold; 10] = [
    Scaffold {
        language: "python",
        system: &STORE,
        files: &[
            ("server.py", include_str!("python/server.py")),
            ("client.py", include_str!("python/client.py")),
            (
                "tribunal_client.py",
                include_str!("python/tribunal_client.py"),
            ),
            ("test_store.py", include_str!("python/test_store.py")),
        ],
        values: &[
            ("@SERVER@", r#""python3", "{here}/server.py""#),
            ("@CLIENT@", r#""python3", "{here}/client.py""#),
            ("@BUILD@", ""),
            ("@SETUP@", ""),
        ],
        test: "pytest",
        test_needs: PYTEST_NEEDS,
    },
    Scaffold {
        language: "go",
        system: &STORE,
        files: &[
            ("go.mod", "module store\n\ngo 1.19\n"),
            ("server/main.go", include_str!("go/server.go")),
            ("client/main.go", include_str!("go/client.go")),
            ("store_test.go", include_str!("go/store_test.go")),
        ],
        values: &[
            ("@SERVER@", r#""{here}/target/server""#),
            ("@CLIENT@", r#""{here}/target/client""#),
            ("@BUILD@", "go build -o target/ ./... && "),
            (
                "@SETUP@",
                "      - uses: actions/setup-go@v6\n        with: {go-version: stable}\n",
            ),
        ],
        test: "go test -count=1",
        test_needs: "",
    },
    Scaffold {
        language: "java",
        system: &STORE,
        files: &[
            ("pom.xml", include_str!("java/pom.xml")),
            (
                "src/main/java/Server.java",
                include_str!("java/Server.java"),
            ),
            (
                "src/main/java/Client.java",
                include_str!("java/Client.java"),
            ),
            (
                "src/test/java/StoreTest.java",
                include_str!("java/StoreTest.java"),
            ),
        ],
        values: &[
            (
                "@SERVER@",
                r#""java", "-XX:+UseSerialGC", "-Xint", "-cp", "{here}/target/classes", "Server""#,
            ),
            (
                "@CLIENT@",
                r#""java", "-XX:+UseSerialGC", "-Xint", "-cp", "{here}/target/classes", "Client""#,
            ),
            ("@BUILD@", "mvn -q compile && "),
            (
                "@SETUP@",
                "      - uses: actions/setup-java@v5\n        with: {distribution: temurin, java-version: 17}\n",
            ),
        ],
        test: "mvn -q test",
        test_needs: "",
    },
    Scaffold {
        language: "rust",
        system: &STORE,
        files: &[
            ("Cargo.toml", include_str!("rust/manifest.toml")),
            ("src/bin/server.rs", include_str!("rust/server.rs.txt")),
            ("src/bin/client.rs", include_str!("rust/client.rs.txt")),
            ("tests/audit.rs", include_str!("rust/audit.rs.txt")),
        ],
        values: &[
            ("@SERVER@", r#""{here}/target/debug/server""#),
            ("@CLIENT@", r#""{here}/target/debug/client""#),
            ("@BUILD@", "cargo build && "),
            ("@SETUP@", ""),
        ],
        test: "cargo test",
        test_needs: "",
    },
    Scaffold {
        language: "jobs",
        system: &QUEUE,
        files: &[
            ("broker.py", include_str!("jobs/broker.py")),
            ("worker.py", include_str!("jobs/worker.py")),
            ("test_jobs.py", include_str!("jobs/test_jobs.py")),
            ("tribunal.toml", include_str!("jobs/profile.toml")),
        ],
        values: &[("@BUILD@", ""), ("@SETUP@", "")],
        test: "pytest",
        test_needs: PYTEST_NEEDS,
    },
    Scaffold::of("raft", &RAFT),
    Scaffold::of("paxos", &PAXOS),
    Scaffold::of("zab", &ZAB),
    Scaffold::of("maelstrom", &MAELSTROM),
    Scaffold::of("compose", &COMPOSE),
];

impl Scaffold {
    /// Returns a project that has only the files of its system.
    const fn of(language: &'static str, system: &'static System) -> Self {
        Self {
            language,
            system,
            files: &[],
            values: &[],
            test: "",
            test_needs: "",
        }
    }

    fn fill(&self, template: &str) -> String {
        let mut text = template
            .replace("@TEST@", self.test)
            .replace("@TEST_NEEDS@", self.test_needs)
            .replace("@BUG@", self.system.bug);
        for (name, value) in self.values {
            text = text.replace(name, value);
        }
        text
    }
}

/// Creates all files, or none.
fn write_all(files: &[(PathBuf, String)]) -> Result<(), Failure> {
    for (index, (path, text)) in files.iter().enumerate() {
        let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
        if let Err(error) = folder.and_then(|()| file::create(path, text.as_bytes())) {
            // Otherwise they would stop the next attempt. The first error is the one to report.
            files[..index]
                .iter()
                .for_each(|it| _ = fs::remove_file(&it.0));
            return Err(Failure::cannot("write", path)(error));
        }
    }
    Ok(())
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let (language, directory) = (&args.language, &args.directory);
    let scaffold = SCAFFOLDS
        .iter()
        .find(|scaffold| scaffold.language == language);
    let scaffold = scaffold.expect("the parser accepts only these languages");

    let mut text = format!("Wrote {}:\n", scaffold.system.description);
    let mut files = Vec::new();
    for (name, template) in scaffold.files.iter().chain(scaffold.system.files) {
        let path = directory.join(name);
        if path.symlink_metadata().is_err() {
            files.push((path, scaffold.fill(template)));
            text += &format!("  {name}\n");
        } else if !["README.md", ".gitignore"].contains(name) {
            // The project works without those two, so the user's own are kept.
            return Err(Failure::usage(format!(
                "{} already exists, so nothing was written; name a new directory, as in `tribunal init {language} my-store`",
                path.display()
            ))
            .into());
        }
    }
    write_all(&files)?;

    text += "\nNext:\n";
    if directory.as_os_str() != "." {
        text += &format!("  cd {}\n", quoted(&directory.display().to_string()));
    }
    text += scaffold.fill(scaffold.system.next).trim_end();
    print(&text);
    Ok(Exit::Valid)
}
