//! Unpacks images that the tests build, in scratch folders.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use serde_json::json;
use tar::{Builder, EntryType, Header};
use tempfile::TempDir;

use super::Finder;
use super::layer::hex;
use crate::config::architecture::ARCHITECTURE;
use crate::config::image::Image;

/// Builds a layer from entries such as `a/`, `a/b=text`, `c->a` and `d=>a/b`. Their names are not checked.
fn layer(entries: &[&str]) -> Vec<u8> {
    let mut builder = Builder::new(Vec::new());
    for entry in entries {
        let kinds = [
            ("->", EntryType::Symlink),
            ("=>", EntryType::Link),
            ("=", EntryType::Regular),
        ];
        let split = kinds
            .iter()
            .find_map(|(mark, kind)| Some((entry.split_once(mark)?, *kind)));
        let ((name, rest), kind) = split.unwrap_or(((entry, ""), EntryType::Directory));
        let (content, link) = if kind.is_file() {
            (rest, "")
        } else {
            ("", rest)
        };

        let mut header = Header::new_old();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.as_old_mut().linkname[..link.len()].copy_from_slice(link.as_bytes());
        header.set_entry_type(kind);
        header.set_mode(0o555);
        header.set_size(content.len() as u64);
        header.set_cksum();
        builder.append(&header, content.as_bytes()).unwrap();
    }
    builder.into_inner().unwrap()
}

fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", hex(hmac_sha256::Hash::hash(bytes)))
}

fn config(layers: &[Vec<u8>]) -> Vec<u8> {
    let digests: Vec<_> = layers.iter().map(|layer| digest(layer)).collect();
    let config = json!({"config": {"Cmd": ["serve"]}, "rootfs": {"diff_ids": digests}});
    config.to_string().into_bytes()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// Stores each half of the bytes in a frame of zstd, with a skippable frame after it.
fn zstd(bytes: &[u8]) -> Vec<u8> {
    let frames = bytes.chunks(bytes.len() / 2).map(|half| {
        let block = ((half.len() as u32) << 3 | 1).to_le_bytes();
        [
            &[0x28, 0xb5, 0x2f, 0xfd, 0, 0x38],
            &block[..3],
            half,
            b"\x50\x2a\x4d\x18\x01\0\0\0!",
        ]
        .concat()
    });
    frames.collect::<Vec<_>>().concat()
}

/// Returns an archive as `docker save` writes it.
fn saved(config: &[u8], layers: &[Vec<u8>]) -> Vec<u8> {
    let names: Vec<_> = (0..layers.len())
        .map(|index| format!("{index}/layer.tar"))
        .collect();
    let manifest =
        json!([{"Config": "c.json", "RepoTags": ["docker.io/library/db:1"], "Layers": names}])
            .to_string();
    let files = names
        .iter()
        .map(String::as_str)
        .zip(layers.iter().map(Vec::as_slice));

    let mut builder = Builder::new(Vec::new());
    for (name, bytes) in files.chain([("c.json", config), ("manifest.json", manifest.as_bytes())]) {
        let mut header = Header::new_ustar();
        header.set_size(bytes.len() as u64);
        builder.append_data(&mut header, name, bytes).unwrap();
    }
    builder.into_inner().unwrap()
}

/// Writes an OCI layout with an index for two platforms.
fn write_layout(folder: &Path, layers: &[Vec<u8>]) {
    fs::create_dir_all(folder.join("blobs/sha256")).unwrap();
    let blob = |bytes: &[u8]| {
        fs::write(
            folder.join("blobs").join(digest(bytes).replace(':', "/")),
            bytes,
        )
        .unwrap();
        digest(bytes)
    };
    let stored = [gzip(&layers[0]), zstd(&layers[1])].map(|bytes| json!({"digest": blob(&bytes)}));
    let manifest = json!({"config": {"digest": blob(&config(layers))}, "layers": stored});
    let platforms = json!({"manifests": [
        {"digest": "sha256:00", "platform": {"os": "linux", "architecture": "s390x"}},
        {"digest": blob(manifest.to_string().as_bytes()), "platform": {"os": "linux", "architecture": ARCHITECTURE}},
    ]});
    let annotations = json!({"org.opencontainers.image.ref.name": "1"});
    let index = json!({"manifests": [{"digest": blob(platforms.to_string().as_bytes()), "annotations": annotations}]});
    fs::write(folder.join("index.json"), index.to_string()).unwrap();
}

fn scratch() -> (TempDir, Finder) {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("images")).unwrap();
    let finder = Finder::new(folder.path(), folder.path().join("cache"));
    (folder, finder)
}

fn list(root: &Path, folder: &Path, found: &mut Vec<String>) {
    for entry in fs::read_dir(root.join(folder)).unwrap().map(Result::unwrap) {
        let name = folder.join(entry.file_name());
        match entry.file_type().unwrap() {
            kind if kind.is_dir() => list(root, &name, found),
            kind if kind.is_file() => found.push(format!(
                "{}={}",
                name.display(),
                fs::read_to_string(entry.path()).unwrap()
            )),
            _ => {}
        }
    }
    found.sort();
}

#[test]
fn every_format_gives_the_same_files() {
    let layers = [
        layer(&[
            "./",
            "etc/motd=old",
            "etc/keep=1",
            "opt/a/old=1",
            "run/",
            "var/run->/run",
        ]),
        layer(&[
            "etc/.wh.motd=",
            "opt/a/new=2",
            "opt/.wh..wh..opq=",
            "var/run/pid=7",
            "same=>etc/keep",
        ]),
    ];
    let archive = saved(&config(&layers), &layers);

    let mut ids: Vec<PathBuf> = Vec::new();
    for (name, bytes) in [
        ("a.tar", archive.clone()),
        ("a.tar.gz", gzip(&archive)),
        ("db", Vec::new()),
    ] {
        let (folder, mut finder) = scratch();
        let path = folder.path().join("images").join(name);
        if bytes.is_empty() {
            write_layout(&path, &layers);
        } else {
            fs::write(&path, bytes).unwrap();
        }

        let cached = finder.find("db:1").unwrap().1.unwrap();
        let (image, mut files) = (Image::cached(&cached).unwrap(), Vec::new());
        list(&image.root, Path::new(""), &mut files);
        assert_eq!(
            files,
            ["etc/keep=1", "opt/a/new=2", "run/pid=7", "same=1"],
            "{name}"
        );
        assert_eq!(image.config.command, ["serve"]);

        fs::write(image.root.join("mark"), "").unwrap();
        assert_eq!(
            finder.find(&format!("./images/{name}")).unwrap().1,
            Some(cached.clone())
        );
        assert!(image.root.join("mark").exists(), "it was unpacked again");
        ids.push(cached.file_name().unwrap().into());
    }
    assert!(ids.iter().all(|id| *id == ids[0]));
}

#[test]
fn dangerous_layers_are_refused_and_leave_nothing() {
    let (folder, mut finder) = scratch();
    let victim = folder.path().join("victim");
    fs::create_dir(&victim).unwrap();
    fs::write(victim.join("file"), "safe").unwrap();
    let outside = victim.display();

    let mut huge = layer(&["zeros="]);
    huge[124..136].copy_from_slice(b"77777777777\0");
    let mut header = Header::from_byte_slice(&huge[..512]).clone();
    header.set_cksum();
    huge[..512].copy_from_slice(header.as_bytes());
    let cases = [
        (layer(&["../../../victim/file=x"]), "a path with `..`"),
        (
            layer(&[&format!("out->{outside}"), "same=>out/file"]),
            "leads outside the image",
        ),
        (
            layer(&["same=>../../../victim/file"]),
            "leads outside the image",
        ),
        (layer(&[".wh...="]), "this whiteout"),
        (huge, "`zeros`: too large"),
    ];

    for (index, (layer, why)) in cases.into_iter().enumerate() {
        let (layers, name) = ([layer], format!("{index}.tar"));
        fs::write(folder.path().join(&name), saved(&config(&layers), &layers)).unwrap();
        let error = finder.find(&name).unwrap_err();
        assert!(
            error.starts_with("layer 1 is refused") && error.contains(why),
            "{error}"
        );
    }
    assert_eq!(fs::read_to_string(victim.join("file")).unwrap(), "safe");
    assert_eq!(
        fs::read_dir(folder.path().join("cache")).unwrap().count(),
        0
    );
}

#[test]
fn a_layer_must_have_its_digest_and_a_plausible_size() {
    let (folder, mut finder) = scratch();
    finder.bytes_max = 64 << 10;
    let padded = [layer(&["a=1"]), vec![0; 128 << 10]].concat();
    for (name, stored, why) in [
        ("a.tar", layer(&["a=2"]), "its digest is"),
        ("b.tar", gzip(&padded), "too large"),
    ] {
        fs::write(
            folder.path().join(name),
            saved(&config(&[layer(&["a=1"])]), &[stored]),
        )
        .unwrap();
        let error = finder.find(name).unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn absolute_paths_and_links_are_resolved_inside_the_root() {
    let (folder, mut finder) = scratch();
    let beside = folder.path().join("beside");
    fs::create_dir(&beside).unwrap();
    fs::write(beside.join("kept"), "safe").unwrap();
    let outside = beside.display();

    let mut unpadded = layer(&["/nix/last=4"]);
    unpadded.truncate(513);
    let entries = [
        "/",
        &format!("out->{outside}"),
        "out/.wh.kept=",
        "out/a=1",
        &format!("{outside}/b=2"),
        "up->../../../beside",
        "up/c=3",
        "/same=>/up/c",
    ];
    let layers = [layer(&entries), Vec::new(), unpadded];
    fs::write(
        folder.path().join("a.tar"),
        saved(&config(&layers), &layers),
    )
    .unwrap();

    let root = finder.find("a.tar").unwrap().1.unwrap().join("root");
    let paths = [
        &format!(".{outside}/a"),
        &format!(".{outside}/b"),
        "beside/c",
        "same",
        "nix/last",
    ];
    let texts = paths.map(|path| fs::read_to_string(root.join(path)).unwrap());
    assert_eq!(texts, ["1", "2", "3", "3", "4"]);

    let mut files = Vec::new();
    list(&beside, Path::new(""), &mut files);
    assert_eq!(files, ["kept=safe"]);
}

#[test]
fn two_versions_of_an_image_never_get_the_same_files() {
    let (folder, mut finder) = scratch();
    let images = folder.path().join("images");
    let references = ["db", "other"].map(|name| {
        write_layout(
            &images.join(name),
            &[layer(&[]), layer(&[&format!("name={name}")])],
        );
        let index = fs::read(images.join(name).join("index.json")).unwrap();
        let index: serde_json::Value = serde_json::from_slice(&index).unwrap();
        format!("db:1@{}", index["manifests"][0]["digest"].as_str().unwrap())
    });
    finder
        .named
        .push(("db@sha256:0a".to_owned(), images.join("db")));
    finder
        .named
        .push(("db@sha256:0b".to_owned(), images.join("other")));

    let names = [
        &references[0],
        &references[1],
        "db@sha256:0a",
        "db@sha256:0b",
    ]
    .map(|reference| {
        let cached = finder.find(reference).unwrap().1.unwrap();
        fs::read_to_string(cached.join("root/name")).unwrap()
    });
    assert_eq!(names, ["db", "other", "db", "other"]);

    fs::create_dir(images.join("plain")).unwrap();
    finder.find("plain:1").unwrap();
    for other in ["plain:2", "plain:1@sha256:0c"] {
        assert!(
            finder
                .find(other)
                .unwrap_err()
                .contains("same files as `plain:1`")
        );
    }
}
