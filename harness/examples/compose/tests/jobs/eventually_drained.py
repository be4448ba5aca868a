#!/usr/bin/python3
"""Checks that the workers finish all jobs once the faults have ended."""

import time

from antithesis.assertions import always
from worker import ask

deadline = time.monotonic() + 20
while (count := ask("count")) != "0" and time.monotonic() < deadline:
    time.sleep(0.5)
always(count == "0", "all jobs are finished in the end", {"open": count})
