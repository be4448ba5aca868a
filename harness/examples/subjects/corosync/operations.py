"""Prints the workload: numbered messages, and occasional reads of a node's journal."""

from itertools import count

READ_EVERY = 25

print('{"f": "read", "key": "final", "final": true}')
for number in count(1):
    print(f'{{"f": "send", "value": {number}}}' if number % READ_EVERY else '{"f": "read"}')
