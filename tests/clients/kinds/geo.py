"""Random GEO commands. Searches stay away from the poles, where Redis misses members."""

WORDS = {
    "key": "g|g|g|g|absent|text",
    "member": "m0|m1|m2|m3|m150|none",
    "longitude": "-179.9|179|10.5|13|0",
    "latitude": "-33.3|0|48.25|52",
    "point": "{longitude} {latitude}",
    "size": "0|1|90|250|700",
    "unit": "km|km|mi|m|ft",
    "order": "ASC|DESC|COUNT 3|COUNT 2 DESC",
    "with": "|WITHDIST|WITHCOORD WITHHASH",
    "center": "FROMMEMBER {member}|FROMLONLAT {point}",
    "shape": "BYRADIUS {size}|BYBOX {size} {size}",
    "area": "{center} {shape} {unit}",
}
FORMS = """\
GEOADD other {|NX|XX|CH|XX CH} {point} {member}
{GEOPOS|GEOHASH} {{key}|other} {member} {member}
GEODIST {key} {member} {member} {|{unit}}
{GEORADIUS|GEORADIUS_RO} {key} {point} {size} {unit} {order} {with}
GEORADIUSBYMEMBER {key} {member} {size} {unit} {order} {{with}|STORE out}
GEOSEARCH {key} {area} {order} {with}
GEOSEARCHSTORE out {key} {area} {|{order}} {|STOREDIST}
ZRANGE out 0 -1
""".splitlines()


def prepare(r, large):
    yield "SET text x"
    yield "GEOADD g " + " ".join("%f %f m%d" % (
        (r.choice([180, 12, 0]) + r.uniform(-4, 4) + 180) % 360 - 180,
        r.choice([-33, 0, 50]) + r.uniform(-3, 3), i) for i in range(300 if large else 20))


def comparable(line, reply):
    return reply
