#!/usr/bin/env python3
"""A preprocessor for mdBook. The book holds only `docs/`, so this turns each link out of it into a path.

`[a report](../harness/a.md#cause)` becomes "a report (`harness/a.md`)".
"""

import json
import re
import sys

LINK = re.compile(r"\[([^\[\]]+)\]\((?:\.\./)+((?:harness/|ci/|CHANGELOG)[^)#]+)[^)]*\)")

# mdBook first asks with arguments whether a renderer is supported, and takes the exit code 0 for yes.
if len(sys.argv) == 1:
    _context, book = json.load(sys.stdin)
    print(LINK.sub(r"\1 (`\2`)", json.dumps(book)))
