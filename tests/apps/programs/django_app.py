"""django-redis: a client that increments a counter. Argument: `load` or `tour`."""
import sys

import journal
from django.conf import settings
from django.core.cache import cache
from journal import NODES, URL

DJANGO_REDIS_CONNECTION_FACTORY = 'django_redis.pool.SentinelConnectionFactory'
CACHES = {'default': {
    'BACKEND': 'django_redis.cache.RedisCache',
    'LOCATION': 'redis://concordkv/4',
    'OPTIONS': {'CLIENT_CLASS': 'django_redis.client.SentinelClient',
                'SENTINELS': NODES, 'SENTINEL_KWARGS': {'socket_timeout': 2},
                'SOCKET_TIMEOUT': 4},
}}


def tour():
    cache.set_many({'page:1': [1], 'page:2': {'a': 2}}, timeout=3600)
    assert cache.get_many(['page:1', 'page:2', 'page:3']) == {'page:1': [1], 'page:2': {'a': 2}}
    assert not cache.add('page:1', 0)
    assert 0 < cache.ttl('page:1') <= 3600
    cache.set('page:3', 5)
    assert cache.incr('page:3') == 6
    cache.delete_pattern('page:*')
    assert cache.keys('page:*') == []


if URL:
    CACHES = {'default': {'BACKEND': 'django_redis.cache.RedisCache', 'LOCATION': f'{URL}/4'}}
    settings.configure(CACHES=CACHES)
else:
    settings.configure(CACHES=CACHES,
                       DJANGO_REDIS_CONNECTION_FACTORY=DJANGO_REDIS_CONNECTION_FACTORY)
if sys.argv[1] == 'tour':
    tour()
else:
    journal.repeat(lambda _: journal.attempt(
        'visits', lambda: cache.incr('visits', ignore_key_check=True)))
