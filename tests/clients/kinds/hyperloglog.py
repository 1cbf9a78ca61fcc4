"""Random commands on HyperLogLogs, sparse and dense."""

WORDS = {"key": "h|h|g|g|u|text"}
FORMS = """\
PFADD {key} {decimal} {|{value}|{decimal} {decimal}}
PFCOUNT {key} {|{key}|{key} {key}}
PFMERGE {u|{key}} {|{key}|{key} {key}}
DEL u
""".splitlines()


def prepare(r, large):
    yield "SET text x"
    for key in "h", "g":
        for _ in range(r.randint(1, 12) if large else 1):
            yield "PFADD %s %s" % (key, " ".join(
                "%x" % r.getrandbits(r.randint(1, 80)) for _ in range(900 if large else 30)))


def comparable(line, reply):
    return reply
