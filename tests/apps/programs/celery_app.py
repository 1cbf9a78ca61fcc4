"""Celery: the application of the worker. As a program: `load`, `tour` or `fill N`."""
import base64
import json
import sys
import uuid

import journal
from celery import Celery, chord
from journal import NODES, URL

BATCH = 1000
REPORT_BYTES = 10_000_000

if URL:
    url = f'{URL}/2?ssl_cert_reqs=required' if URL.startswith('rediss:') else f'{URL}/2'
    app = Celery(broker=url, backend=url)
else:
    url = ';'.join(f'sentinel://{host}:{port}/2' for host, port in NODES)
    options = {'master_name': 'concordkv', 'socket_timeout': 10,
               'sentinel_kwargs': {'socket_timeout': 2}}
    app = Celery(broker=url, backend=url)
    app.conf.update(broker_transport_options=options, result_backend_transport_options=options,
                    redis_socket_timeout=10, task_acks_late=True,
                    broker_connection_max_retries=None)


@app.task(name='job', ignore_result=True)
def job(number):
    journal.perform(number)


@app.task(name='total')
def total(numbers):
    return sum(numbers)


@app.task(name='report')
def report(size):
    return 'x' * size


def tour():
    assert total.apply_async([[1, 2]], countdown=0.1).get(timeout=20) == 3
    assert chord([total.s([1, 2]), total.s([3, 4])], total.s())().get(timeout=20) == 10
    assert len(app.control.ping(timeout=20, limit=1)) == 1
    result = report.delay(REPORT_BYTES)
    assert result.get(timeout=60) == 'x' * REPORT_BYTES
    assert app.AsyncResult(result.id).result == 'x' * REPORT_BYTES  # stored, not only published
    result.forget()


def fill(n_jobs):
    """Celery enqueues the first job; the others are copies of its message."""
    job.delay(0)
    client = app.backend.client
    message = json.loads(client.lindex('celery', 0))
    _, *rest = json.loads(base64.b64decode(message['body']))

    def copy(number):
        task_id = str(uuid.uuid4())
        message['body'] = base64.b64encode(json.dumps([[number], *rest]).encode()).decode()
        message['headers'].update(id=task_id, root_id=task_id, argsrepr=repr((number,)))
        message['properties'].update(correlation_id=task_id, delivery_tag=str(uuid.uuid4()))
        return json.dumps(message)

    for first in range(1, n_jobs, BATCH):
        client.lpush('celery', *map(copy, range(first, min(first + BATCH, n_jobs))))


if __name__ == '__main__':
    if sys.argv[1] == 'tour':
        tour()
    elif sys.argv[1] == 'fill':
        fill(int(sys.argv[2]))
    else:
        journal.produce(job.delay)
