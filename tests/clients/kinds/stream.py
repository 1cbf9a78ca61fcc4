"""Random commands on streams and their groups, with explicit ids."""
import re

WORDS = {
    "key": "s|s|s|s|s|t|t|absent|text",
    "group": 'g|g|g|g|h|""|none',
    "consumer": 'a|a|b|c|""',
    "ms": "1|2|3|4|5|6|7|8|9|12|255|256|300",
    "valid": "{ms}|{ms}|{ms}|{ms}-0|{ms}-1|0",
    "id": "{valid}|{valid}|{valid}|{valid}|{valid}|{valid}|{valid}|{odd}",
    "after": "{valid}|" * 7 + "{no_plus}",  # Redis 7.0 has no XREAD +
    "odd": "{no_plus}|" * 15 + "+",
    "no_plus": '-|$|>|x|""|1-|1-2-3|+02-03|(|(-|(0-0|1-*|18446744073709551616|'
               "5-18446744073709551615|18446744073709551615-18446744073709551615",
    "from": "-|-|{id}|({id}",
    "to": "+|+|{id}|({id}",
    "n": "1|1|2|3|5|100|0|-1|x",
    "fields": 'f v|f v|f {value}|f 1 g 2|"" ""|f',
    "trim": "MAXLEN {n}|MAXLEN = 4|MINID {id}|MINID = {id}|MAXLEN ~ x|MAXLEN 1 MINID 1|"
            "LIMIT {n}|MAXLEN 1 LIMIT 1|MAXLEN ~ 1000 LIMIT {n}|MAXLEN",
    "idle": "0|0|0|-1|100000000|x",
    "claim": "||FORCE|JUSTID|RETRYCOUNT {n}|IDLE 200000000|TIME 5|IDLE x|LASTID {id}|foo",
    "read": "|COUNT {n}|COUNT 1|COUNT 2|NOACK|BLOCK -1|BLOCK x",
    "position": ">|>|>|0|{id}",
}
FORMS = """\
XADD {key} {||||NOMKSTREAM|{trim}} {{id}|{ms}-*|{ms}-*} {fields}
XADD {key} {9|12|255|256|300}-* {fields}
XTRIM {key} {trim}
XDEL {key} {id} {|{id}}
XSETID {key} {id} {||ENTRIESADDED {n}|MAXDELETEDID {id}|foo}
{XLEN|TYPE|EXISTS|STRLEN|XINFO GROUPS|XINFO GROUPS|XINFO STREAM} {key}
XRANGE {key} {from} {to} {||COUNT {n}|COUNT}
XREVRANGE {key} {to} {from} {|COUNT {n}}
XREAD {read} STREAMS {{key} {after}|{key} {key} {after} {after}|{key} {key} {id}}
XREADGROUP GROUP {group} {consumer} {read} STREAMS {key} {position}
XREADGROUP GROUP g {consumer} COUNT {1|2} STREAMS s >
XREADGROUP GROUP g {consumer} {read} STREAMS {key} {key} {position} {position}
XGROUP CREATE {key} {group} {{id}|$} {||MKSTREAM|ENTRIESREAD {n}|MKSTREAM ENTRIESREAD -2}
XGROUP SETID {key} {group} {{id}|$} {||ENTRIESREAD {n}|MKSTREAM}
XGROUP {CREATECONSUMER|DELCONSUMER} {key} {group} {consumer}
XGROUP {DESTROY|foo|CREATE} {key} {h|none|{group}}
XACK {key} {group} {id} {|{id}}
XPENDING {key} {group} {|{|IDLE {idle}} {from} {to} {n} {|{consumer}}|-}
XCLAIM {key} {group} {consumer} {idle} {id} {|{id} {id}} {claim} {claim}
XAUTOCLAIM {key} {group} {consumer} {idle} {from} {|COUNT {n}} {||JUSTID|foo}
XINFO STREAM {key} {FULL|FULL COUNT {n}|FULL COUNT 0|foo}
XINFO CONSUMERS {key} {group}
{RENAME|COPY} {s t|t s} {|REPLACE}
""".splitlines()


def prepare(r, large):
    yield "SET text x"
    for key in "s", "t":
        for i in range(r.randint(50, 70) if large else r.randint(1, 8)):
            yield "XADD %s %d-* f v%d" % (key, 1 + (i // 8 if large else i), i)
        yield "XGROUP CREATE %s g 0" % key
        yield "XREADGROUP GROUP g a COUNT %d STREAMS %s >" % (30 if large else 2, key)


def comparable(line, reply):
    """Without times, and without the shape of the tree of Redis."""
    if line.startswith("XPENDING"):
        return re.sub(r":\d+(, :\d+\])", r"\1", reply)
    if line.startswith("XINFO"):
        reply = re.sub(r', "(inactive|active-time)", :-?\d+', "", reply)  # of Redis 7.2
        return re.sub(r'("idle"|"radix-tree-\w+"), :\d+|:\d{13}\b', r"\1", reply)
    return reply
