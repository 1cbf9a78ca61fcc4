#!/usr/bin/python3
"""Mirror the strings under a prefix, and print them after each change. See README.md."""
import json
import logging
import re
import sys
from typing import Iterator

from cluster import BLOCK_MS, Cluster, Compacted, Unavailable


def refreshed(cluster: Cluster, config: dict[str, str], keys: list[str]) -> dict[str, str]:
    """Return a copy with the present values of these keys."""
    merged = {**config, **dict(zip(keys, cluster.call('MGET', *keys) if keys else ()))}
    return {key: value for key, value in merged.items() if value is not None}


def follow(cluster: Cluster, prefix: str) -> Iterator[dict[str, str]]:
    """Read all keys, then those that change. Ends if all must be read again."""
    # The revision comes first, so that the changes include all that the scan misses.
    revision = cluster.call('REVISION')
    pattern = re.sub(r'[\\*?[]', r'\\\g<0>', prefix) + '*'
    config = refreshed(cluster, {}, cluster.run(lambda node: list(node.scan_iter(pattern, 1000))))
    yield config
    while True:
        revision, changes = cluster.call('CHANGES', prefix, 'AFTER', revision, 'BLOCK', BLOCK_MS)
        if any(event == 'reset' for _, event, _ in changes):
            return
        if changes:
            config = refreshed(cluster, config, list({key for _, _, key in changes}))
            yield config


def mirror(cluster: Cluster, prefix: str) -> Iterator[dict[str, str]]:
    """Yield the keys and values at first, and after each change. Never ends."""
    while True:
        try:
            yield from follow(cluster, prefix)
            logging.warning('reading all keys again: reset')
        except (Compacted, Unavailable) as error:
            logging.warning('reading all keys again: %s', type(error).__name__.lower())


if __name__ == '__main__':
    if len(sys.argv) < 3:
        sys.exit('usage: mirror.py PREFIX HOST:PORT...')
    for latest in mirror(Cluster(sys.argv[2:]), sys.argv[1]):
        print(json.dumps(latest, sort_keys=True, separators=(',', ':')), flush=True)
