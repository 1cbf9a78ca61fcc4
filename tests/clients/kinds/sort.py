"""Random forms of SORT."""

WORDS = {
    "key": "l|l|s|z|words|absent|w_1",
    "by": "|BY w_*|BY h_*->f|BY none_*",
    "get": "|GET #|GET w_*|GET h_*->f GET #|GET x",
    "limit": "||LIMIT {index} {index}",
}
FORMS = """\
{SORT|SORT_RO} {key} {by} {limit} {get} {|ASC|DESC}
{SORT|SORT_RO} {key} ALPHA {limit} {get} {|DESC}
SORT {l|z|words} BY nosort {limit} {get} {|DESC}
SORT {key} {by} {limit} {get} {|DESC} STORE {out|out|words}
LRANGE {out|words} 0 -1
""".splitlines()


def prepare(r, large):
    def some():
        return r.sample(range(300), 200) if large else r.sample(range(9), 5)

    yield "RPUSH l " + " ".join(str(i // 2) for i in some())
    yield "RPUSH words " + " ".join("w%d" % i for i in some())
    yield "SADD s " + " ".join(map(str, some()))
    yield "ZADD z " + " ".join("%d %d" % (r.randrange(9), i) for i in some())
    yield "MSET " + " ".join("w_%d %.1f" % (i, r.uniform(-9, 9)) for i in some())
    for i in some()[:20]:
        yield "HSET h_%d f %d" % (i, r.randrange(99))


def comparable(line, reply):
    return reply
