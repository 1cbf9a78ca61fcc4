"""Random commands on sorted sets. In l all scores are equal, as ranges of names require."""
import re

WORDS = {
    "key": "z|z|z|y|y|absent|text",
    "input": "z|z|y|y|l|set|absent|text",
    "name": 'm1|m2|m3|m77|m150|""|"\\x00\\xff"',
    "score": '0|1|2|-1|1.5|0.1|-0.3|7|1e16|-1e300|1e-300|inf|-inf|{decimal}|{float}',
    "bound": '-inf|+inf|0|1|2|-1|7|0.1|1.5|50|1e999|""|x',
    "lex": '-|+|[m1|(m1|[m2|(m77|[m15|(m150|[|(|[n|m',
    "limit": "||LIMIT {index} {index}|LIMIT 1 {int}",
    "aggregate": "||AGGREGATE MIN|AGGREGATE MAX|AGGREGATE SUM|AGGREGATE x",
    "option": "|||NX|XX|GT|LT|CH|INCR",
}
FORMS = """\
ZADD {key} {option} {option} {score} {name} {||{score} {name}|{score}}
ZADD {key} {score} {name} {score} {name}
ZADD l 5 {name}
ZINCRBY {key} {score} {name}
ZREM {key} {name} {|{name} {name}}
{ZSCORE|ZRANK|ZREVRANK} {key} {name}
ZMSCORE {key} {name} {name} {name}
{ZCARD|TYPE|EXISTS|PEXPIRETIME} {key}
{ZRANGE|ZREVRANGE} {key} {index} {{index}|{int}} {||REV|{limit}} {|WITHSCORES}
{ZRANGEBYSCORE|ZREVRANGEBYSCORE} {key} {|(}{bound} {|(}{bound} {limit} {|WITHSCORES}
ZRANGE {key} {|(}{bound} {|(}{bound} BYSCORE {|REV} {limit} {|WITHSCORES|BYLEX}
{ZRANGEBYLEX|ZREVRANGEBYLEX} {l|l|none} {lex} {lex} {limit} {|||WITHSCORES}
ZRANGE l {lex} {lex} BYLEX {|REV} {limit}
{ZCOUNT|ZCOUNT|ZREMRANGEBYSCORE} {key} {|(}{bound} {|(}{bound}
{ZLEXCOUNT|ZLEXCOUNT|ZREMRANGEBYLEX} l {lex} {lex}
ZREMRANGEBYRANK {key} {index} {index}
ZRANGESTORE {y|out} {key} {index} {index} {|REV}
ZRANGESTORE {y|out} {{key} {bound} {bound} BYSCORE {limit}|l {lex} {lex} BYLEX} {|REV}
ZRANGE {z|y|l|out} 0 -1 WITHSCORES
{ZUNION|ZINTER} 2 {input} {input} {|WEIGHTS {score} {score}} {aggregate} {|WITHSCORES}
{ZUNION|ZINTER} 3 {input} {input} {input} {|WEIGHTS {score} {score} {score}} {aggregate} WITHSCORES
{ZUNIONSTORE|ZINTERSTORE} {y|out} {2|2|2|1|0} {input} {input} {|WEIGHTS {score} {score}} {aggregate}
{ZDIFF|ZDIFFSTORE out} {1 {input}|2 {input} {input}|3 {input} {input} {input}} {|WITHSCORES}
ZINTERCARD 2 {input} {input} {|LIMIT {index}}
{ZPOPMIN|ZPOPMAX} {key} {|{index}}
ZMPOP {2|2|2|{index}} {key} {key} {MIN|MAX} {|COUNT {index}|COUNT}
ZRANDMEMBER {key} {0|1000|x} {|WITHSCORES|foo}
ZSCAN l {0|x} COUNT {1000|0} {|MATCH m1*}
{RENAME|COPY} {z y|y z|z absent|absent z} {|REPLACE}
PEXPIREAT {key} 4102444800123
""".splitlines()


def prepare(r, large):
    def names():
        return ["m%d" % i for i in r.sample(range(250 if large else 6),
                                            r.randint(120, 200) if large else r.randint(1, 5))]

    yield "SET text x"
    yield "SADD set " + " ".join(names())
    yield "ZADD l " + " ".join("5 " + name for name in names())
    for key in "z", "y":
        yield "ZADD %s %s" % (key, " ".join(
            "%r %s" % (r.choice([r.randint(-2, 8), r.uniform(-9, 99)]), name) for name in names()))


def comparable(line, reply):
    reply = re.sub(r'(?<=[",])-0(?![\d.])', "0", reply)  # see differences.txt
    if not line.startswith(("ZRANDMEMBER", "ZSCAN")):
        return reply
    part = r'"(?:[^"\\]|\\.)*"'
    if line.startswith("ZSCAN") or "WITHSCORES" in line:
        part += r', (?:"[^"]*"|,[^\]]*)'
    return re.sub(part, "", reply) + "".join(sorted(re.findall(part, reply)))
