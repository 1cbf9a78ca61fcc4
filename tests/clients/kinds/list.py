"""Random commands on lists, and on their keys."""

WORDS = {
    "key": "l|l|l|m|absent|text",
    "element": 'e0|e1|e2|e3|e6|""|"\\x00\\xff"',
    "end": "LEFT|RIGHT|left|right|UP",
    "at": "0|1|2|-1|-2|5|-7|127|128|-129|150|1000|-1000|x",
    "option": "RANK 1|RANK 3|RANK -1|RANK -2|RANK 0|COUNT 0|COUNT 2|COUNT -1|"
              "MAXLEN 0|MAXLEN 9|MAXLEN x|COUNT",
}
FORMS = """\
{LPUSH|RPUSH|LPUSHX|RPUSHX} {key} {element} {|{element} {element}}
{LPUSH|RPUSH} {key} {element} {element} {element}
{LPOP|RPOP} {key} {|||0|1|3|-1|x|1 1}
LMPOP {1|2|2|2|0} {key} {key} {end} {|COUNT {1|4|0|x}|COUNT}
LMOVE {key} {key} {end} {end}
RPOPLPUSH {key} {key}
LINSERT {key} {BEFORE|AFTER|AT} {element} {element}
LSET {key} {at} {element}
LREM {key} {0|1|2|-1|-3|x} {element}
LTRIM {key} {0|1|2|-150|{at}} {-1|-2|-3|140|{at}}
LINDEX {key} {{at}|{int}}
LRANGE {key} {at} {{at}|{int}}
LRANGE {l|m} 0 -1
LPOS {key} {element} {|{option}} {|{option}} {|{option}}
{LLEN|TYPE|EXISTS|GET|PEXPIRETIME} {key}
{RENAME l m|COPY m l REPLACE|COPY l absent|PEXPIREAT {key} 4102444800123}
""".splitlines()


def prepare(r, large):
    yield "SET text x"
    for key in "l", "m":
        n = r.randint(120, 200) if large else r.randint(1, 6)
        yield "RPUSH %s %s" % (key, " ".join("e%d" % r.randrange(6) for _ in range(n)))


def comparable(line, reply):
    return reply
