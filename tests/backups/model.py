"""What was written, and which of it the files of a directory can restore.

The model reads only the names of files. It shares no code with concordctl."""
import dataclasses
import datetime
import math
import re


@dataclasses.dataclass(eq=False)
class Moment:
    """The keys of a cluster after a write, and until the next."""
    number: int  # in the order of time, over all clusters
    cluster: int
    index: int
    time: float
    keys: dict
    next: 'Moment' = None  # of the same cluster

    def __str__(self):
        return f'moment {self.number} (cluster {self.cluster}, index {self.index})'

    def is_among(self, indexes):
        end = self.next.index if self.next else math.inf
        return any(self.index <= index < end for index in indexes)


def numbers(path):
    return [int(n) for n in re.findall(r'\d+', path.name)]


def began(history):
    return datetime.datetime.strptime(history.name[8:32], '%Y-%m-%dT%H-%M-%S.%f%z').timestamp()


class History:
    """One folder. Of the `damaged` files, nothing is expected."""

    def __init__(self, path, cluster, damaged, manifests):
        self.path, self.cluster = path, cluster
        self.began = began(path)
        self.has_manifest = any(path.glob('chain-*/MANIFEST*'))  # which names its cluster
        self.states, self.entries = set(), set()
        unreadable = set()
        self.max_index_in_names = 0  # the highest index in the name of a manifest or a log file
        self.last_unlisted = 0  # the same in the chains without a manifest
        self.has_damaged_file = any(path in file.parents for file in damaged)
        self.has_damaged_data = False  # in a file that a manifest lists, or in the log
        self.is_damaged = self.has_damaged_file  # or a chain is incomplete
        for chain in path.glob('chain-*'):
            self.add_chain(chain, damaged, manifests)
        for file in path.glob('log/*/*.lz4'):
            first, last = numbers(file)[:2]
            self.max_index_in_names = max(self.max_index_in_names, last)
            (unreadable if file in damaged else self.entries).update(range(first, last + 1))
        self.has_damaged_data |= not unreadable <= self.entries  # a pack can replace a round
        marks = [numbers(file)[0] for file in path.glob('log/END-*')]
        self.max_index_in_names = max([self.max_index_in_names, *marks]) or self.last_unlisted
        # Without any END, nothing shows that the last file of the log has arrived.
        self.lacks_end = any(path.glob('log/*/*.lz4')) and damaged >= {*path.glob('log/END-*')}
        self.is_damaged |= self.lacks_end
        self.indexes = set()  # all that can be restored
        for index in self.states:
            self.indexes.add(index)
            while (index := index + 1) in self.entries:
                self.indexes.add(index)
        logged = [*self.entries, *marks]
        self.has_gap = bool(logged) and not self.entries.issuperset(
            range(min(logged) + 1, max(logged) + 1))

    def add_chain(self, chain, damaged, manifests):
        """`manifests` maps the bytes of each saved manifest to the index in its name."""
        manifests.update({file.read_bytes(): numbers(file)[0] for file in chain.glob('MANIFEST-*')})
        listed = max((manifests.get(f.read_bytes(), 0) for f in chain.glob('MANIFEST*')), default=0)
        self.max_index_in_names = max(self.max_index_in_names, listed)
        links = {}
        for file in chain.glob('*.lz4'):
            start, end = ([0] * file.name.startswith('base') + numbers(file))[:2]
            # A file that no manifest lists is part of an upload that has not ended.
            self.last_unlisted = max(self.last_unlisted, 0 if listed else end)
            self.is_damaged |= end > listed
            self.has_damaged_data |= file in damaged and end <= listed
            if file not in damaged and end <= listed:
                links[start] = end
        index = 0
        if not any(file.parent == chain and 'MANIFEST' in file.name for file in damaged):
            while index := links.get(index):
                self.states.add(index)
        self.is_damaged |= listed not in self.states


class Place:
    """A backup directory or its copy, at one time."""

    def __init__(self, path, life, refused=frozenset()):
        self.path, self.life = path, life
        damaged = life.damaged(path) | refused
        self.histories = [History(folder, life.cluster_of[folder.name], damaged, life.manifests)
                          for folder in sorted(path.glob('history-*'))
                          if folder.name not in life.ignored]
        self.histories = [h for h in self.histories if h.max_index_in_names]
        self.restorable = [m for m in life.moments
                           if any(m.is_among(h.indexes) for h in self.of(m.cluster))]

    def hides(self):
        """Whether a first upload is incomplete, so that a restore may demand --history."""
        return len(self.histories) > 1 and not all(h.has_manifest for h in self.histories)

    def shows_cluster(self, cluster, time):
        """Whether the files show that this cluster, and no other, served at that time."""
        own = self.of(cluster)
        return own == self.histories or any(h.began <= time for h in own)

    def has_forgotten(self, moment):
        """Whether a rollback has undone the moment, and no file shows that it ever existed."""
        ids = self.life.id_of
        return (all(h.max_index_in_names < moment.index for h in self.of(moment.cluster)) and
                any(h.cluster > moment.cluster and ids[h.cluster] == ids[moment.cluster]
                    for h in self.histories))

    def of(self, cluster):
        return [h for h in self.histories if h.cluster == cluster]

    def max_index_in_names(self):
        """Return the latest moment of which the directory has any trace."""
        cluster, index = max((h.cluster, h.max_index_in_names) for h in self.histories)
        moments = [m for m in self.life.moments if m.cluster == cluster]
        # A cut upload can leave only a base that is older than the cluster's first moment.
        return next((m for m in moments if m.is_among([index])), moments[0])

    def has_period(self, moment):
        """Whether one log has the moment and the next write, which proves the time between."""
        wanted = set(range(moment.index, moment.next.index + 1)) if moment.next else None
        return any(wanted and wanted <= h.indexes and wanted - {moment.index} <= h.entries
                   for h in self.of(moment.cluster))
