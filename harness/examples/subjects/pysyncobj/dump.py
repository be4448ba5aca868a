"""Prints a journal of PySyncObj as Raft events.

usage: dump.py JOURNAL
"""

import sys

from observer import report_log
from pysyncobj.journal import FileJournal  # type: ignore[import-not-found]

report_log([], FileJournal(sys.argv[1])[:])
