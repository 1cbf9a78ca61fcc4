"""The setting `storage` of run.py. Each of its topics has a file, and a part of the manual's
section. A topic without results keeps its part of the section as it is."""
import argparse
import re
from typing import Container

import common
import storage_bytes
import storage_deltas
import storage_follower
import storage_footprint
import storage_library
import storage_volume
import storage_whole
from results import Results, Row

# Each has TITLE, prepare, measure, tables and text.
TOPICS = {'bytes': storage_bytes, 'volume': storage_volume, 'deltas': storage_deltas,
          'whole': storage_whole, 'follower': storage_follower, 'footprint': storage_footprint,
          'library': storage_library}
CHART, VALUES, chart = storage_bytes.CHART, storage_bytes.VALUES, storage_bytes.chart
HEAD = '''## Storage

A *job record* is JSON of about 340 bytes with random ids, as a Rails application gives it
to Sidekiq.

'''


def prepare(args: argparse.Namespace) -> None:
    for name in args.topics:
        TOPICS[name].prepare(args)


def measure(args: argparse.Namespace, results: Results) -> None:
    for name in args.topics:
        common.progress(f'   {TOPICS[name].TITLE}')
        TOPICS[name].measure(args, results)


def tables(r: Results) -> str:
    return ''.join(topic.tables(r) for topic in TOPICS.values())


def section(r: Results, old: str, names: Container[str]) -> str:
    """Return the section that replaces `old`. Only the parts of these topics change."""
    parts = dict(re.findall(r'^### (.*?)\n\n(.*?)(?=^### |\Z)', old, re.M | re.S))
    parts.update({topic.TITLE: topic.text(r) for name, topic in TOPICS.items()
                  if name in names and topic.tables(r)})
    text = ''.join(f'### {topic.TITLE}\n\n{parts[topic.TITLE]}'
                   for topic in TOPICS.values() if topic.TITLE in parts)
    return text and HEAD + text


def summary(r: Results) -> list[Row]:
    return []
