#!/usr/bin/python3
"""Count a visit, with redis-py. See README.md."""
import os
import sys

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry


def connect(addresses):
    """Return a client of the first node that answers."""
    ca = os.environ.get('CONCORDKV_CACERT')
    for address in addresses:
        host, _, port = address.rpartition(':')
        client = redis.Redis(
            host, int(port), password=os.environ.get('CONCORDKV_PASSWORD'),
            ssl=bool(ca), ssl_ca_certs=ca, ssl_check_hostname=True,
            # Longer than --request-timeout-ms, so that a request outlasts a failover.
            socket_timeout=6,
            # Without a reply, an INCR may have been executed.
            retry=Retry(NoBackoff(), 0))
        try:
            client.ping()
            return client
        except redis.RedisError as error:
            print(f'{address}: {error}', file=sys.stderr)
    sys.exit('no usable node; usage: visits.py HOST:PORT...')


print('visit', connect(sys.argv[1:]).incr('visits'))
