"""Writes transactions without times, from a serial execution."""

from collections.abc import Iterator
from dataclasses import dataclass
from random import Random

KEYS = 1000
# `r` or `w`, a key and a value.
Step = tuple[str, int, int]
Sessions = list[list[list[Step]]]

X, Y = KEYS, KEYS + 1
# Transactions of different sessions that violate a level, but no weaker one of these.
ANOMALIES: dict[str, list[list[Step]]] = {
    "read-committed": [[("w", X, 1), ("r", Y, 1)], [("w", Y, 1), ("r", X, 1)]],
    "read-atomic": [[("w", X, 1), ("w", Y, 1)], [("r", Y, 0), ("r", X, 1)]],
    "causal": [[("w", X, 1)], [("r", X, 1), ("w", Y, 1)], [("r", Y, 1), ("r", X, 0)]],
}


@dataclass(frozen=True)
class Shape:
    sessions: int
    # The mean number of steps in a transaction.
    length: int

    def __str__(self) -> str:
        return f"{self.sessions} sessions of {self.length} steps"

    def execute(self, violated: str, steps: int, seed: int) -> Sessions:
        random, versions = Random(seed), [0] * KEYS
        sessions: Sessions = [[] for _ in range(self.sessions)]
        for _ in range(steps // self.length):
            transaction = []
            for key in random.sample(range(KEYS), random.randint(self.length // 2, self.length * 3 // 2)):
                is_write = random.random() < 0.5
                versions[key] += is_write
                transaction.append(("w" if is_write else "r", key, versions[key]))
            random.choice(sessions).append(transaction)

        for session, transaction in zip(sessions, ANOMALIES.get(violated, [])):
            session.insert(len(session) * 9 // 10, transaction)
        return [session for session in sessions if session]


def plume(sessions: Sessions) -> Iterator[str]:
    transactions = ((number, steps) for number, session in enumerate(sessions) for steps in session)
    for number, (session, steps) in enumerate(transactions):
        yield from (f"{kind}({key},{value},{session},{number})" for kind, key, value in steps)


def awdit(sessions: Sessions) -> Iterator[str]:
    def spelled(steps: list[Step]) -> str:
        return "\n".join(f"{kind} k{key} {value}" for kind, key, value in steps)

    yield "\n=====\n".join("\n-----\n".join(map(spelled, session)) for session in sessions)


def dbcop(sessions: Sessions) -> Iterator[str]:
    def spelled(steps: list[Step]) -> str:
        return "[" + " ".join(f"k{key}{':=' if kind == 'w' else '=='}{value}" for kind, key, value in steps) + "]"

    yield "\n---\n".join("\n".join(map(spelled, session)) for session in sessions)


FORMATS = {"plume": plume, "awdit": awdit, "dbcop": dbcop}
