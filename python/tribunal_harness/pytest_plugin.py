"""The `tribunal` fixture. pytest loads this module by its entry point."""

import re
import zlib

import pytest

from tribunal_harness import Tribunal


@pytest.fixture
def tribunal(request: pytest.FixtureRequest) -> Tribunal:
    """Runs audits and checks. Each test has its own folder in target/tribunal, so tests may run in parallel."""
    name = re.sub(r"\W+", "-", request.node.name)[:60].strip("-")
    digest = zlib.crc32(request.node.nodeid.encode())
    return Tribunal(request.config.rootpath / "target" / "tribunal" / f"{name}-{digest:08x}")
