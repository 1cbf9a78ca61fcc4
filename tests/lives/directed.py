"""Runs directed tests: functions test_*(cluster). They mostly wait, so several run at once."""
import concurrent.futures
import sys
import time
import traceback

from cluster import Cluster
from machines import Programs

N_AT_ONCE = 3


def run(test, programs):
    began, cluster = time.monotonic(), Cluster(programs)
    try:
        with cluster:
            test(cluster)
    except Exception:
        print(f'FAILED {test.__name__}; its files are in {cluster.root}\n'
              f'{traceback.format_exc()}', flush=True)
        return False
    print(f'ok {test.__name__} ({time.monotonic() - began:.1f} s)', flush=True)
    return True


def main(names):
    """Run the tests among `names` that the command line selects; return the exit code."""
    if len(sys.argv) < 3:
        return f'usage: {sys.argv[0]} CONCORDCTL CONCORDKV [PART-OF-A-NAME...]'
    programs, parts = Programs(*sys.argv[1:3]), sys.argv[3:] or ['']
    tests = [test for name, test in names.items()
             if name.startswith('test_') and any(part in name for part in parts)]
    with concurrent.futures.ThreadPoolExecutor(N_AT_ONCE) as pool:
        results = list(pool.map(lambda test: run(test, programs), tests))
    print(f'{sum(results)} of {len(tests)} tests passed')
    return 0 if tests and all(results) else 1
