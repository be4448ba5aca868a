"""Audits the server with the flags in FLAGS, such as `--faults=kill --virtual-time`."""

import os

from tribunal_harness import Tribunal


def test_tickets_are_unique(tribunal: Tribunal) -> None:
    flags = (flag.removeprefix("--").partition("=") for flag in os.environ["FLAGS"].split())
    tribunal.audit("subject.toml", **{name: value or True for name, _, value in flags}).assert_valid()
