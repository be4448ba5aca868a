#!/usr/bin/python3
"""Builds the image jobs:v1 without an engine, from the programs of a Debian or Ubuntu machine.

The result is images/jobs.tar, in the format of `docker save`. It needs cargo and pip.
"""

import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent


def add_programs(root: Path, programs: list[str]) -> None:
    """Copies programs to /usr/bin, and adds the libraries that anything in the root needs."""
    for name in ["bin", "lib", "lib64"]:
        (root / "usr" / name).mkdir(parents=True, exist_ok=True)
        (root / name).symlink_to(f"usr/{name}")
    for program in programs:
        shutil.copy2(program, root / "usr/bin")

    files = [*programs, *map(str, root.rglob("*.so"))]
    needed = subprocess.run(["ldd", *files], capture_output=True, text=True, check=False).stdout
    for library in set(re.findall(r"\s(/(?:usr|lib)\S+) \(0x", needed)):
        (root / library[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(library, root / library[1:])


def add_python(root: Path, packages: list[str]) -> None:
    """Copies the standard library, and installs packages in /app."""
    library = sysconfig.get_path("stdlib")
    shutil.copytree(library, root / library[1:], ignore=shutil.ignore_patterns("test", "config-*"))
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
    subprocess.run([*pip, "--target", root / "app", *packages], check=True)


def save(root: Path, tag: str, config: dict[str, object], archive: Path) -> None:
    """Writes an image with one layer."""
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as files:
        files.add(root, ".")
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer.getvalue()).hexdigest()}"]}
    architecture = "arm64" if os.uname().machine == "aarch64" else "amd64"
    image = {"architecture": architecture, "os": "linux", "config": config, "rootfs": rootfs}
    manifest = [{"Config": "config.json", "RepoTags": [tag], "Layers": ["layer.tar"]}]

    archive.parent.mkdir(exist_ok=True)
    with tarfile.open(archive, "w") as files:
        for name, content in [
            ("manifest.json", json.dumps(manifest).encode()),
            ("config.json", json.dumps(image).encode()),
            ("layer.tar", layer.getvalue()),
        ]:
            member = tarfile.TarInfo(name)
            member.size = len(content)
            files.addfile(member, io.BytesIO(content))


def main() -> None:
    target = Path(os.environ.get("CARGO_TARGET_DIR", HERE / "broker/target")).resolve()
    subprocess.run(["cargo", "build", "--quiet", "--target-dir", target], cwd=HERE / "broker", check=True)

    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder, "root")
        add_python(root, ["antithesis==0.4.0"])
        add_programs(root, ["/usr/bin/bash", "/usr/bin/python3", str(target / "debug/broker")])
        shutil.copy2(HERE / "worker.py", root / "app")
        (root / "etc").mkdir()
        (root / "etc/passwd").write_text("root:x:0:0::/root:\nnobody:x:65534:65534::/:\n")
        save(root, "jobs:v1", {"Env": ["PATH=/usr/bin", "PYTHONPATH=/app"]}, HERE / "images/jobs.tar")


if __name__ == "__main__":
    main()
