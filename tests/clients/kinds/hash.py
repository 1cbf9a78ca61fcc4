"""Random commands on hashes, and on their keys."""
import re

WORDS = {
    "key": "h|h|h|g|absent|text",
    "name": 'f1|f2|f3|f77|f150|""|"\\x00\\xff"|num|flt',
}
FORMS = """\
{HSET|HMSET} {key} {name} {value} {|{name} {value}|{name}}
HSET {key} {name} {{int}|{float}}
HSETNX {key} {name} {value}
HDEL {key} {name} {|{name} {name}}
HINCRBY {key} {name} {int}
HINCRBYFLOAT {key} {flt|{name}} {0|1|-1|1.5|0.25|3e3|abc|nan|inf}
{HGET|HEXISTS|HSTRLEN} {key} {name}
HMGET {key} {name} {name} {name}
{HLEN|HGETALL|HKEYS|HVALS|TYPE|EXISTS|GET|STRLEN|PEXPIRETIME} {key}
HRANDFIELD {key} {0|1000|x} {|WITHVALUES|foo}
HSCAN {key} {0|x} COUNT {1000|0|x} {|MATCH f1*|MATCH|TYPE hash}
{RENAME|COPY} {h g|g h|h absent|absent h} {|REPLACE}
PEXPIREAT {key} 4102444800123
""".splitlines()


def prepare(r, large):
    yield "SET text x"
    for key in "h", "g":
        n = r.randint(120, 200) if large else r.randint(1, 4)
        yield "HSET %s %s" % (key, " ".join("f%d v%d" % (i, i) for i in range(n)))


def comparable(line, reply):
    if line.split()[0] not in ("HGETALL", "HKEYS", "HVALS", "HRANDFIELD", "HSCAN"):
        return reply
    string = r'"(?:[^"\\]|\\.)*"'
    paired = line.startswith(("HGETALL", "HSCAN")) or "WITHVALUES" in line
    part = string + ", " + string if paired else string
    return re.sub(part, "", reply) + "".join(sorted(re.findall(part, reply)))
