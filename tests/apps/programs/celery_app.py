"""Celery: the application of the worker. As a program: `load` or `tour`."""
import sys

import journal
from celery import Celery, chord
from journal import NODES, URL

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


if __name__ == '__main__':
    if sys.argv[1] == 'tour':
        tour()
    else:
        journal.produce(job.delay)
