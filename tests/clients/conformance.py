#!/usr/bin/python3
"""Compares the replies of a cluster with those of Redis.

  conformance.py list                        print docs/COMMANDS.md
  conformance.py compare REDIS_PORT LEADER_PORT FOLLOWER_PORT [N_RANDOM [SEED]]

compare deletes all keys of both servers, which must run on this machine. It
sends, in RESP2 and RESP3, the commands of tests/conformance/*.txt, then those
of differences.txt, then random commands, also those of kinds/; to the leader also transactions of two
clients. It prints the number of equal replies for each command, and exits with
1 if a reply differs from that of Redis in a way that differences.txt does not
state. If the redis-server is not 7.0, replies that Redis has changed since are
listed and are not failures."""
import glob
import importlib
import os
import random
import re
import socket
import sys
from collections import Counter

sys.path.append(os.path.join(os.path.dirname(__file__), "..", "lib"))
from testbed import read_item

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
RECORDED_VERSION = "7.0.15"
DIFFERENCES = os.path.join(ROOT, "docs", "DIFFERENCES.md")
HEAD = """\
# Commands

The documentation of Redis describes each command, and [DIFFERENCES.md](DIFFERENCES.md) lists
what differs. *Since* is the version of Redis or Valkey that introduced it;
a command that only ConcordKV has links to its page instead.
The node answers the cases in [tests/conformance](../tests/conformance/README.md) like
redis-server 7.0.15, byte for byte, in RESP2 and RESP3. `make conformance`
compares both again, together with random commands, and writes this file.

In the syntax, `[a | b]` is optional, `<a | b>` requires one choice, and `...` repeats.
`COMMAND DOCS` returns the same syntax, from which `redis-cli` takes its hints.
"""


def read(*path):
    with open(os.path.join(ROOT, *path), encoding="latin1") as f:
        return f.read()


# ---- cases

class Case:
    """A command with the reply that Redis gave, in the notation of
    tests/conformance/README.md."""

    def __init__(self, place, text):
        command, _, reply = text.partition(" -> ")
        self.place = place
        self.client = "b" if command.startswith("b: ") else "a"
        self.line = command[3:] if self.client == "b" else command
        self.reply = reply or "+OK"

    def name(self):
        return self.line.split()[0].upper()

    def recorded(self, version):
        replies = self.reply.split(" => ")
        if version == 3:
            return replies[-1].replace("null-array", "null")
        return re.sub(r"[~%]\[", "[", replies[0])


def cases():
    """A list of cases for each transcript."""
    transcripts = {}
    for path in sorted(glob.glob(os.path.join(ROOT, "tests", "conformance",
                                              "*.txt"))):
        name = os.path.basename(path)
        transcripts[name] = [
            Case("%s:%d" % (name, i), text)
            for i, line in enumerate(read(path).split("\n"), 1)
            if line and line[0] != "#" for text in line.split(" | ")]
    return transcripts


def differences():
    """The stanzas of differences.txt as dictionaries."""
    for block in re.split(r"\n\s*\n", read(HERE, "differences.txt")):
        fields = {}
        for line in block.splitlines():
            if line.startswith("#") or not line.strip():
                continue
            if line[0] == " ":
                fields[name] += " " + line.strip()
            else:
                name, value = line.split(":", 1)
                fields[name] = value.strip()
        if fields:
            yield fields


# ---- docs/COMMANDS.md

COMMAND = re.compile(r'^COMMAND(?:_ROW)?\(\d+, (?:\w+, ")?([\w-]+)"?,.*?"[\w-]+",\s*'
                     r'"([\d.]+)",\s*((?:"[^"]*"\s*)+)[,)]', re.S | re.M)


def commands():
    """name: (since, summary), from the table of commands."""
    text = read("node", "command", "list.h")
    found = {m[1]: (m[2], "".join(re.findall(r'"(.*?)"', m[3])))
             for m in COMMAND.finditer(text)}
    if len(found) != len(re.findall(r"^COMMAND(?:_ROW)?\(", text, re.M)):
        raise SystemExit("cannot read all rows of node/command/list.h")
    return found


def syntaxes():
    """(name, arguments, summary) of each command and subcommand."""
    string = r'((?:"[^"]*"\s*)+|NULL)'
    rows = re.findall(r"\{%s,\s*%s,\s*%s\}" % (string, string, string),
                      read("node", "command", "syntax_table.c"))
    return [["".join(re.findall(r'"(.*?)"', text)) for text in r] for r in rows]


def subcommand_versions():
    """name: since, of the subcommands that differ from their command."""
    rows = re.findall(r'\{"([\d.]+)",([^}]*)\}', read("node", "command", "describe.c"))
    return {name.upper().replace("|", " "): since
            for since, names in rows for name in re.findall(r"[a-z|-]+", names)}


def row(*cells):
    return "| %s |" % " | ".join(str(c).replace("|", "\\|") for c in cells)


def listing():
    known, forms, versions = commands(), syntaxes(), subcommand_versions()
    counts = Counter(c.name() for t in cases().values() for c in t)
    own = {s["own"]: s for s in differences() if "own" in s}
    out = HEAD.split("\n")
    out += ["| command | since | summary |", "|---|---|---|"]
    for name, (since, summary) in sorted(known.items()):
        if counts[name] == 0 and name not in own:
            raise SystemExit("%s has no case in tests/conformance and no entry "
                             "in differences.txt" % name)
        if "page" in own.get(name, {}):
            since = "[ConcordKV](%s)" % own[name]["page"]
        rows = [f for f in forms if f[0].split()[0] == name and not f[0].endswith(" HELP")]
        if len(rows) > 1 and name != "COMMAND":  # the others need a subcommand
            rows = [f for f in rows if f[:2] != [name, ""]]
        out += [row("`%s`" % (full + " " + arguments).strip(), versions.get(full, since),
                    text or summary)
                for full, arguments, text in rows]
    for name in own:
        if not os.path.exists(os.path.join(ROOT, own[name]["tested"])):
            raise SystemExit("%s does not exist" % own[name]["tested"])
        if name not in known:
            raise SystemExit("differences.txt: unknown command %s" % name)
    return "\n".join(out) + "\n"


def differing_replies():
    """The last section of the page, from differences.txt."""
    text = read(DIFFERENCES) + read("docs", "reference", "DIFFERENCES.md")
    for s in differences():
        if s.get("see", "Redis 7.2") != "Redis 7.2" and "# %s\n" % s["see"] not in text:
            raise SystemExit("differences.txt: no heading '%s'" % s["see"])
    shown = [s for s in differences() if "see" not in s]
    out = ["", "## Replies that differ", "",
           "The replies are those of the default [mode](CLIENTS.md#modes).", "",
           row("example", "Redis " + RECORDED_VERSION, "ConcordKV", "reason"),
           "|---|---|---|---|"]
    for s in shown:
        if "line" in s:
            line = (s["setup"] + "; " if "setup" in s else "") + s["line"]
            out.append(row(*("`%s`" % cell for cell in (
                line, s["redis"], s["node"])), s["why"]))
    out += ["", "These commands describe the node, or are not in Redis 7.2:", "",
            "| command | reply |", "|---|---|"]
    names = {}  # by reply
    for s in sorted((s for s in shown if "own" in s), key=lambda s: s["own"]):
        if "page" not in s:  # the first table links to the others
            names.setdefault(s["why"], []).append("`%s`" % s["own"])
    out += [row(", ".join(names[why]), why) for why in names]
    return "\n".join(out) + "\n"


# ---- random commands

# {a|b} represents one of its alternatives, {key} for a word of this list.
WORDS = {
    "key": 'a|b|c|""|"k\\x00\\xff"|num|flt',
    "value": 'v|""|12|-5|3.25|"\\x00\\r\\n\\xff"|"hello world"',
    "int": '0|1|-1|7|9223372036854775807|-9223372036854775808|'
           '9223372036854775808|1.0|01|x|""',
    "index": "0|1|-1|7|-2|3|5|-7|100",
    "type": "u1|u5|u8|i8|i3|u63|i64|i33|u64|i1",
    "overflow": "WRAP|SAT|FAIL",
    "field": "GET {type} {index}|GET {type} #{index}|SET {type} {index} {int}|"
             "INCRBY {type} {index} {int}|OVERFLOW {overflow} "
             "INCRBY {type} #{index} {int}",
    "float": "0|1|-1|1.5|0.1|-0.3|3e3|1e17|1e-17|inf|nan|abc|0x1p-3|1e300|"
             "-1e300|123456789.987654321",
    # Absolute times only: relative ones would differ by some milliseconds. None
    # is in the past, as Redis counts such a key until it is next accessed.
    "time": "EXAT 4102444800|EXAT 4102444801|PXAT 4102444800123|"
            "PXAT 4102444801600|EX 0|PX -1|EX x|PX 9223372036854775807|EX",
}
FORMS = """\
SET {key} {value}
SET {key} {value} {NX|XX|GET|KEEPTTL|foo} {|NX|XX|GET|KEEPTTL|foo}
SET {key} {value} {time} {|NX|XX|GET|KEEPTTL|XX GET|PERSIST|foo}
SET {num|flt} {{float}|{int}}
{SETNX|GETSET|APPEND} {key} {value}
{SETEX|PSETEX} {key} 0 v
{MSET|MSETNX} {key} {value} {key} {value}
GETEX {key} {|PERSIST|{time}|PXAT 1|EXAT 1|{time} PERSIST|KEEPTTL}
{GET|GETDEL|STRLEN|TYPE|INCR|DECR|DEL|UNLINK|EXISTS|TOUCH|MGET} {key}
{EXISTS|TOUCH|MGET|DEL|UNLINK|RENAME|RENAMENX} {key} {key}
{GETRANGE|SUBSTR} {key} {index} {{index}|{int}}
SETRANGE {key} {index} {value}
{INCRBY|DECRBY} {key} {int}
INCRBYFLOAT {flt|num|{key}} {float}
INCRBYFLOAT flt {decimal}
COPY {key} {key} {|REPLACE|DB 1|DB x|DB {index} REPLACE}
{EXPIREAT|PEXPIREAT} {key} {4102444800|4102444801000|1|-1|x} {|NX|XX|GT|LT|XX GT|NX GT|GT LT|foo}
{EXPIRE|PEXPIRE} {key} {0|-1|x|9223372036854775807|-9223372036854775808}
{EXPIRETIME|PEXPIRETIME|PERSIST} {key}
SETBIT {key} {index} {0|1|1|2}
GETBIT {key} {index}
BITCOUNT {key} {|{index} {index}|{index} {index} BIT|{index}}
BITPOS {key} {0|1} {|{index}|{index} {index}|{index} {index} BIT}
BITOP {AND|OR|XOR|NOT|FOO} {key} {key} {|{key}|{key} {key}}
{BITFIELD|BITFIELD|BITFIELD_RO} {key} {field} {|{field}} {|{field}}
LCS {key} {key} {|LEN|IDX|IDX WITHMATCHLEN|IDX MINMATCHLEN {index}|LEN IDX}
KEYS {*|?|[a-c]|n*|[^a]*|x}
{DBSIZE|DBSIZE|DBSIZE|DBSIZE|DBSIZE|PING|SELECT 0|SELECT {index}|RANDOMKEY x|FLUSHDB}
{MOVE {key}|SWAPDB 0|SWAPDB {index}} {index}
{SETRANGE|RENAME|INCRBYFLOAT|GETDEL} {|{key}} {|{key}} {|{key}}
""".splitlines()


def random_line(r, forms=FORMS, words=WORDS):
    def word(match):
        if match[1] == "decimal":
            return "%.*g" % (r.randint(1, 20), r.uniform(-1e6, 1e6))
        return r.choice(words.get(match[1], match[1]).split("|"))

    line, n = r.choice(forms), 1
    while n > 0:
        line, n = re.subn(r"\{([^{}]*)\}", word, line)
    return line.strip()


def kinds():
    """The modules of random commands on collections; see kinds/README.md."""
    only = os.environ.get("CONFORMANCE_KIND", "*")
    return [importlib.import_module("kinds." + os.path.basename(path)[:-3])
            for path in sorted(glob.glob(os.path.join(HERE, "kinds", only + ".py")))]


def random_lines(r, module, n):
    """Rounds on small collections, which are packed, and on large ones."""
    for i in range(n):
        if i % 100 == 0:
            yield "a", "FLUSHALL"
            for line in module.prepare(r, i % 200 != 0):
                yield "a", line
        yield "a", random_line(r, module.FORMS, {**WORDS, **module.WORDS})


def random_transaction(r):
    """(client, line) of two clients: one watches, queues and executes."""
    def line():
        while True:
            text = random_line(r)
            if not text.startswith("KEYS") and "IDX" not in text:
                # see differences.txt
                return text

    client, other = r.choice(["ab", "ba"])
    if r.random() < 0.6:
        yield client, "WATCH " + " ".join(
            r.choice(WORDS["key"].split("|")) for _ in range(r.randint(1, 3)))
    for _ in range(r.randint(0, 2)):
        yield r.choice("ab"), line()
    yield client, "MULTI"
    for _ in range(r.randint(0, 4)):
        if r.random() < 0.15:
            yield other, line()
        yield client, line()
    yield client, r.choice(["EXEC"] * 8 + ["DISCARD", "EXEC x"])
    if r.random() < 0.1:
        yield client, "UNWATCH"


# ---- servers

def escaped(data, special=""):
    names = {13: "\\r", 10: "\\n"}
    return "".join(
        names.get(c) or ("\\" if chr(c) in special else "") + chr(c)
        if 32 <= c < 127 or c in names else "\\x%02x" % c for c in data)


class Client:
    """A connection. Replies are returned in the notation of
    tests/conformance/README.md."""

    def __init__(self, port, version):
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.file = self.socket.makefile("rb")
        self.version = version
        if version == 3:
            self.command("HELLO 3")

    def reply(self):
        kind, value = read_item(self.file)
        if value is None and kind != "_" and self.version == 3:
            return kind + "-1"
        if value is None:
            return "null-array" if kind == "*" else "null"
        if kind in "$=":
            return '%s"%s"' % (kind.strip("$"), escaped(value, '"\\'))
        if isinstance(value, int):
            return "%s[%s]" % (kind.strip("*"),
                               ", ".join(self.reply() for _ in range(value)))
        text = kind + escaped(value)
        return text[:-1] + "\\x20" if text.endswith(" ") else text

    def command(self, line):
        self.socket.sendall(line.encode("latin1") + b"\r\n")
        return self.reply()


class Servers:
    """Both servers, with one connection for each client of a case."""

    def __init__(self, ports, version):
        self.version = version
        self.clients = {name: [Client(port, version) for port in ports]
                        for name in "ab"}

    def command(self, line, client="a"):
        """The replies of both."""
        return [c.command(line) for c in self.clients[client]]


def agree(line, a, b):
    if line.startswith("KEYS"):  # in any order
        a, b = (sorted(reply[1:-1].split(", ")) for reply in (a, b))
    if line.startswith("TTL") and a[0] == b[0] == ":":  # the machine was slow
        return abs(int(a[1:]) - int(b[1:])) <= 2
    return a == b


def states(text, reply):
    """Is this the reply? "..." at the end stands for the rest of it."""
    return reply.startswith(text[:-3]) if text.endswith("...") \
        else reply == text


class Comparison:
    def __init__(self, ports):
        self.ports = ports
        self.same, self.intended, self.changed = Counter(), Counter(), Counter()
        self.n_wrong = 0
        info = Client(ports[0], 2).command("INFO server")
        self.redis = re.search(r"redis_version:([\d.]+)", info)[1]
        self.is_recorded = self.redis.startswith(
            RECORDED_VERSION.rsplit(".", 1)[0])

    def wrong(self, place, line, *replies):
        self.n_wrong += 1
        if self.n_wrong <= 20:
            print("%s: %s" % (place, line))
            for name, reply in zip(("redis", "node", "recorded"), replies):
                print("  %-8s %s" % (name, reply))

    def case(self, servers, c):
        redis, node = servers.command(c.line, c.client)
        recorded = c.recorded(servers.version)
        if agree(c.line, redis, node) and (
                agree(c.line, redis, recorded) or not self.is_recorded):
            self.same[c.name()] += 1
        elif not self.is_recorded and redis != recorded and node == recorded:
            self.changed[c.name()] += 1
            if servers.version == 2:
                print("%s: %s\n  Redis %s replies %s" % (
                    c.place, c.line, self.redis, redis))
        else:
            self.wrong(c.place, c.line, redis, node, recorded)

    def difference(self, servers, s):
        """Both servers must reply as differences.txt states."""
        for line in ["FLUSHALL"] + s.get("setup", "").split("; "):
            if line:
                servers.command(line)
        redis, node = servers.command(s["line"])
        if states(s["node"], node) and (states(s["redis"], redis) or
                                        not self.is_recorded):
            self.intended[s["line"].split()[0]] += 1
        else:
            self.wrong("differences.txt", s["line"], redis, node)

    def random(self, servers, seed, lines, comparable=lambda line, reply: reply):
        """Replies to (client, line), which have not been recorded."""
        for client, line in lines:
            redis, node = servers.command(line, client)
            if agree(line, comparable(line, redis), comparable(line, node)):
                self.same["(random)"] += 1
            elif self.is_recorded:
                self.wrong("seed %d" % seed, line, redis, node)
            else:
                self.changed["(random)"] += 1

    def run(self, transactions, n_random, seed):
        """transactions: also those of two clients."""
        for version in 2, 3:
            for name, transcript in cases().items():
                if transactions or name != "transactions.txt":
                    servers = Servers(self.ports, version)
                    for c in transcript:
                        self.case(servers, c)
            for s in differences():
                if "line" in s:
                    self.difference(Servers(self.ports, version), s)
            servers = Servers(self.ports, version)
            servers.command("FLUSHALL")
            r = random.Random(10 * seed + version)
            self.random(servers, seed, (
                ("a", random_line(r)) for _ in range(n_random)))
            for _ in range(n_random // 8 if transactions else 0):
                self.random(servers, seed, random_transaction(r))
            for module in kinds():
                self.random(servers, seed, random_lines(r, module, n_random // 5),
                            module.comparable)
        self.report()
        return self.n_wrong != 0 or sum(self.same.values()) < 2000

    def report(self):
        print("%-14s %6s %9s %8s   compared with redis-server %s" % (
            "command", "equal", "intended", "changed", self.redis))
        for name in sorted(self.same | self.intended | self.changed):
            print("%-14s %6d %9s %8s" % (name, self.same[name],
                                         self.intended[name] or "",
                                         self.changed[name] or ""))
        print("%d replies are equal, %d differ as intended, %d have changed "
              "since redis-server %s, %d are wrong" % (
                  sum(self.same.values()), sum(self.intended.values()),
                  sum(self.changed.values()), RECORDED_VERSION, self.n_wrong))


def main():
    if sys.argv[1:] == ["list"]:
        sys.stdout.write(listing() + differing_replies())
        return 0
    if len(sys.argv) < 5 or sys.argv[1] != "compare":
        raise SystemExit(__doc__)
    redis, leader, follower = (int(arg) for arg in sys.argv[2:5])
    n_random = int(sys.argv[5]) if len(sys.argv) > 5 else 2000
    seed = int(sys.argv[6]) if len(sys.argv) > 6 else 1
    wrong = Comparison((redis, leader)).run(True, n_random, seed)
    print("\na follower:")
    return Comparison((redis, follower)).run(False, n_random, seed) or wrong


if __name__ == "__main__":
    sys.exit(main())
