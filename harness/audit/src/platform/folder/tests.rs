//! Tests of the disk model on real files.

use std::os::unix::fs::FileExt;

use tribunal_engine::run::disk::BLOCK;

use super::*;
use crate::omissions::change_not_tracked;

/// Returns a disk on the empty folder `root` in a place.
fn disk_in(place: &Path) -> Folder {
    let [root, trash] = ["root", "trash"].map(|name| place.join(name));
    for folder in [&root, &trash] {
        fs::create_dir_all(folder).unwrap();
    }
    Folder::new(root, trash)
}

fn sync(disk: &mut Folder, scope: SyncScope<'_>) -> io::Result<()> {
    let last = disk.begin_sync(scope);
    disk.end_sync(scope, last)
}

/// Runs a command on a disk. Another host runs one that begins with `other`.
fn carry_out(disk: &mut Folder, command: &str) {
    let root = disk.root.clone();
    let mut before = |call: DiskCall<'_>| {
        if command.starts_with("other ") {
            disk.before_foreign(call, true);
            return Ok(());
        }
        disk.before(call)
    };
    let words: Vec<_> = command.trim_start_matches("other ").split(' ').collect();
    let paths: Vec<_> = words[1..].iter().map(|name| root.join(name)).collect();
    let mut names = |removes| {
        before(DiskCall::Names {
            paths: &paths,
            removes,
        })
    };
    let file = &paths[0];
    let done = match words[0] {
        "create" => names(false).and_then(|()| fs::write(file, "")),
        "mkdir" => names(false).and_then(|()| fs::create_dir(file)),
        "rename" => names(true).and_then(|()| fs::rename(file, &paths[1])),
        "remove" => {
            names(true).and_then(|()| fs::remove_file(file).or_else(|_| fs::remove_dir(file)))
        }
        "map" => before(DiskCall::Map { file }),
        "store" => fs::write(file, words[2]),
        "write" => {
            let told = before(DiskCall::Write {
                file,
                offset: 0,
                count: words[2].len() as u64,
            });
            told.and_then(|()| fs::write(file, words[2]))
        }
        _ => sync(disk, SyncScope::File(file)),
    };
    done.unwrap();
}

/// Runs commands on a disk, and returns the files after a power failure.
fn left_after(commands: &str) -> String {
    let place = tempfile::tempdir().unwrap();
    let mut disk = disk_in(place.path());
    let root = disk.root.clone();

    for command in commands.split(", ") {
        carry_out(&mut disk, command);
    }

    let order = DiskOrder::PowerFailure {
        loss: DiskLoss::All,
        seed: 0,
    };
    disk.obey(&serde_json::to_string(&order).unwrap()).unwrap();
    let tree = disk.tree().unwrap();
    let files = tree.files().into_iter().map(|(path, _)| {
        let name = path.strip_prefix(&root).unwrap().display();
        format!("{name}={}", fs::read_to_string(&path).unwrap())
    });
    files.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_power_failure_restores_names_and_content() {
    let log = "mkdir d, create d/log, write d/log 1, sync d/log";
    let replaced = "create d/new, write d/new 2, sync d/new, rename d/new d/log";
    for (more, left) in [
        ("write d/log 2", "d/log=1"),
        (replaced, "d/log=1 d/new=2"),
        (&format!("{replaced}, sync d"), "d/log=2"),
        (
            "write d/log 2, remove d/log, remove d, mkdir d, create d/log",
            "d/log=1",
        ),
        ("rename d e, create e/more, sync e/more", "d/log=1 d/more="),
        (
            "map d/log, store d/log 2, sync d/log, store d/log 3",
            "d/log=2",
        ),
    ] {
        assert_eq!(left_after(&format!("{log}, {more}")), left, "{more}");
    }
}

/// Runs commands on a disk that follows the value `V`. Returns its states, each with the command that has led to it.
fn trail_of(commands: &str) -> String {
    const TOKEN: u32 = 73_900_017;
    let place = tempfile::tempdir().unwrap();
    let mut disk = disk_in(place.path());
    disk.follow(&Followed {
        values: vec![TOKEN],
        ..Followed::default()
    });

    for command in commands.split(", ") {
        if command == "crash" {
            disk.power_failure(DiskLoss::All, 0).unwrap();
        } else {
            carry_out(&mut disk, &command.replace('V', &TOKEN.to_string()));
        }
        disk.after(0, Some(command));
    }

    let steps = disk.values.copies.trail(TOKEN).iter();
    let steps = steps.map(|it| format!("{}: {:?}", it.call.as_ref().unwrap(), it.state));
    Vec::from_iter(steps).join(", ")
}

#[test]
fn a_value_is_safe_if_both_a_kill_and_a_power_failure_leave_it() {
    let stored = "mkdir d, create d/log, write d/log V, sync d/log";
    let copied = "create d/s.tmp, write d/s.tmp V, sync d/s.tmp";
    for (more, expected) in [
        ("crash", ""),
        ("write d/log 12345678", "write d/log 12345678: Absent"),
        ("remove d/log, crash", "remove d/log: Absent, crash: Safe"),
        (
            "rename d e, sync ., crash",
            "rename d e: NameUnsynced, sync .: Safe",
        ),
        // An atomic replacement is safe at every step.
        (&format!("{copied}, rename d/s.tmp d/log, sync d"), ""),
        (
            &format!("{copied}, remove d/log, rename d/s.tmp d/s, sync d"),
            "remove d/log: Temporary, rename d/s.tmp d/s: Safe",
        ),
        (
            "create d/new, write d/new V, rename d/new d/log, sync d, crash",
            "sync d: Unsynced, crash: Absent",
        ),
    ] {
        let trail = trail_of(&format!("{stored}, {more}"));
        let later = trail.strip_prefix("write d/log V: Unsynced, sync d/log: Safe");
        assert_eq!(
            later.map(|it| it.trim_start_matches(", ")),
            Some(expected),
            "{more}: {trail}"
        );
    }
}

#[test]
fn a_renamed_file_needs_a_sync_of_its_folder() {
    assert_eq!(
        trail_of(
            "create new, rename new log, sync ., create new, write new V, sync new, rename new log, crash"
        ),
        "write new V: Temporary, rename new log: NameUnsynced, crash: Temporary"
    );
}

#[test]
fn a_disk_that_has_missed_changes_says_so_after_the_test_begins() {
    let place = tempfile::tempdir().unwrap();
    let mut disk = disk_in(place.path());
    disk.miss_changes("refused");
    disk.obey(&serde_json::to_string(&DiskOrder::Begin).unwrap())
        .unwrap();

    let why = "refused".to_owned();
    let omissions = Vec::from_iter(disk.report.evidence.omissions);
    assert_eq!(omissions, [change_not_tracked(&why).into()]);
}

#[test]
fn a_power_failure_spares_what_another_host_has_built_on() {
    for (commands, left) in [
        (
            "create a, write a 1, other create b, other write b 2",
            "b=2",
        ),
        ("create a, write a 1, other write a 2", "a=2"),
        ("create a, other write a 2, write a 3", "a=2"),
        ("mkdir d, create d/a, other create d/b", "d/b="),
        (
            "create a, sync a, remove a, other create a, other write a 2",
            "a=2",
        ),
        ("create a, map a, other map a, store a 2, write a 3", "a=3"),
    ] {
        assert_eq!(left_after(commands), left, "{commands}");
    }
}

/// Compares the disk with a second copy of the file, which gets only the blocks that are synced.
#[test]
fn a_sync_of_a_range_saves_exactly_its_blocks() {
    const LENGTH: u64 = 6 * BLOCK + 100;
    // The part that is used lies behind a large hole.
    const BASE: u64 = 1 << 32;

    for seed in 0..200 {
        let place = tempfile::tempdir().unwrap();
        let mut disk = disk_in(place.path());
        let file = &*disk.root.join("db");
        let opened = File::create_new(file).unwrap();
        opened.set_len(BASE + seed % 3 * LENGTH / 2).unwrap();
        let content = || {
            let mut bytes = read(&opened, BASE, LENGTH).unwrap();
            bytes.resize(7 * BLOCK as usize, 0);
            bytes
        };

        let (mut draw, mut durable) = (Draw::keyed(seed, Domain::Disk, 0, 0), content());
        for step in 1..20 {
            let from = draw.below(LENGTH);
            let count = 1 + draw.below((LENGTH - from).min(2 * BLOCK));
            let offset = BASE + from;
            if draw.chance(50_000) {
                disk.before(DiskCall::Map { file }).unwrap();
            } else if draw.chance(600_000) {
                disk.before(DiskCall::Write {
                    file,
                    offset,
                    count,
                })
                .unwrap();
                opened
                    .write_all_at(&vec![step % 8; count as usize], offset)
                    .unwrap();
            } else {
                sync(
                    &mut disk,
                    SyncScope::Range {
                        file,
                        start: offset,
                        end: offset + count,
                    },
                )
                .unwrap();
                let blocks = (from / BLOCK * BLOCK) as usize
                    ..(from + count).next_multiple_of(BLOCK) as usize;
                durable[blocks.clone()].copy_from_slice(&content()[blocks]);
            }
        }

        disk.power_failure(DiskLoss::All, 0).unwrap();
        assert!(content() == durable, "seed {seed}");
    }
}

fn order(disk: &mut Folder, order: &DiskOrder) -> DiskReport {
    let reply = disk.obey(&serde_json::to_string(order).unwrap()).unwrap();
    serde_json::from_str(&reply).unwrap()
}

#[test]
fn corruption_hits_data_and_is_repaired() {
    let place = tempfile::tempdir().unwrap();
    let mut disk = disk_in(place.path());
    let file = disk.root.join("log");
    let original = [vec![7; 700], vec![0; 9_000]].concat();

    for kind in [
        CorruptionKind::Sector,
        CorruptionKind::BitFlip,
        CorruptionKind::Truncate,
    ] {
        fs::write(&file, [0; 700]).unwrap();
        assert!(
            order(&mut disk, &DiskOrder::Corrupt { kind, seed: 0 })
                .damaged
                .is_none()
        );

        fs::write(&file, &original).unwrap();
        for seed in 0..20 {
            let report = order(&mut disk, &DiskOrder::Corrupt { kind, seed });
            assert!(report.damaged.unwrap().to_string().contains("`log`"));

            let now = fs::read(&file).unwrap();
            let flipped: u32 = now
                .iter()
                .zip(&original)
                .map(|(a, b)| (a ^ b).count_ones())
                .sum();
            assert!(!now.starts_with(&original[..700]));
            match kind {
                CorruptionKind::Sector => assert_eq!(flipped, 4_096),
                CorruptionKind::BitFlip => assert_eq!(flipped, 1),
                CorruptionKind::Truncate => assert_eq!(flipped, 0),
            }

            assert!(order(&mut disk, &DiskOrder::Repair).damaged.is_none());
            assert_eq!(fs::read(&file).unwrap(), original);
        }
    }
}

#[test]
fn a_repair_keeps_what_the_node_has_written() {
    for kind in [CorruptionKind::BitFlip, CorruptionKind::Truncate] {
        let place = tempfile::tempdir().unwrap();
        let mut disk = disk_in(place.path());
        let file = &disk.root.join("counter");
        fs::write(file, [4]).unwrap();
        order(&mut disk, &DiskOrder::Corrupt { kind, seed: 0 });

        // The new content happens to be the damaged one.
        let mut written = fs::read(file).unwrap();
        written.resize(1, 9);
        disk.before(DiskCall::Write {
            file,
            offset: 0,
            count: 1,
        })
        .unwrap();
        fs::write(file, &written).unwrap();

        assert!(order(&mut disk, &DiskOrder::Repair).damaged.is_some());
        assert_eq!(fs::read(file).unwrap(), written);
    }
}
