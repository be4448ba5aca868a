"""Lists the voters that a node knows, or asks it to add or remove one.

usage: members.py HOST:PORT list | add ID HOST:PORT | remove ID
"""

import sys

from wire import ADD, ASSIGN, Connection, encode, text

REMOVE, CLUSTER = 14, 16
WITH_ROLES = 1
VOTER = 0
WORD = 8
TIMEOUT_SECONDS = 2


def roles(node: Connection) -> dict[str, int]:
    """Returns the role of each address in the node's latest configuration, which may not be committed yet."""
    servers = node.ask(CLUSTER, WITH_ROLES)[WORD:]

    result = {}
    while servers:  # Each has an ID, an address and a role.
        address = text(servers[WORD:])
        role_offset = WORD + len(encode(address))
        result[address] = servers[role_offset]
        servers = servers[role_offset + WORD :]
    return result


def add(node: Connection, number: int, address: str) -> None:
    """Adds a spare, unless an earlier attempt did, and promotes it. The leader first lets it catch up."""
    if address not in roles(node):
        node.ask(ADD, number, address)
    node.ask(ASSIGN, number, VOTER)


def main(address: str, action: str, *member: str) -> None:
    node = Connection(address, TIMEOUT_SECONDS)

    if action == "add":
        add(node, int(member[0]), member[1])
    elif action == "remove":
        node.ask(REMOVE, int(member[0]))
    else:
        print(*(voter for voter, role in roles(node).items() if role == VOTER))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except OSError as error:
        sys.exit(str(error))
