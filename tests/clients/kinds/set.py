"""Random commands on sets, and on their keys."""
import re

WORDS = {
    "key": "s|s|t|t|u|absent|text",
    "member": 'm1|m2|m3|m77|m150|7|""|"\\x00\\xff"',
}
FORMS = """\
{SADD|SADD|SREM|SMISMEMBER} {key} {member} {|{member} {member}}
SISMEMBER {key} {member}
SMOVE {key} {key} {member}
{SCARD|SMEMBERS|SMEMBERS|TYPE|EXISTS|GET|PEXPIRETIME} {key}
{SINTER|SUNION|SDIFF} {key} {|{key}|{key} {key}}
{SINTERSTORE|SUNIONSTORE|SDIFFSTORE} {u|u|{key}} {key} {|{key}|{key} {key}}
SINTERCARD {2|2|2|1|3|0} {key} {key} {|LIMIT {0|1|70|-1}|LIMIT}
SPOP {{key} 0|{key} -1|{key} 1 1|u 1000}
SRANDMEMBER {key} {0|1000|x|1 1}
SSCAN {key} {0|x} COUNT {1000|0|x} {|MATCH m1*|MATCH}
{RENAME s t|COPY t s REPLACE|COPY s absent|PEXPIREAT {key} 4102444800123}
""".splitlines()


def prepare(r, large):
    yield "SET text x"
    for key in "s", "t":
        members = (r.sample(range(300), r.randint(120, 200)) if large
                   else r.sample(range(6), r.randint(1, 4)))
        yield "SADD %s %s" % (key, " ".join("m%d" % i for i in members))


def comparable(line, reply):
    string = r'"(?:[^"\\]|\\.)*"'
    return re.sub(string, "", reply) + "".join(sorted(re.findall(string, reply)))
