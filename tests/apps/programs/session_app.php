<?php
// Sessions of phpredis: each request locks a session, and increments a number in it.
// A request is a process, so that nothing of it remains for the next one.
require __DIR__ . '/journal.php';

function session_path(): string
{
    foreach (NODES as [$host, $port]) {
        try {
            $node = new Redis();
            $node->connect($host, (int) $port, 2, null, 0, 2);
            if ($leader = $node->rawCommand('SENTINEL', 'get-master-addr-by-name', 'concordkv')) {
                return "tcp://$leader[0]:$leader[1]?timeout=2&read_timeout=20";
            }
        } catch (RedisException) {
            continue;
        }
    }
    throw new RuntimeException('no node has a leader');
}

function request(string $name): void
{
    session_save_path(URL ? str_replace('redis:', 'tcp:', URL) : session_path());
    session_id($name);
    // Only a notice or a warning reports a failure to lock or to write.
    $problems = [];
    set_error_handler(function ($level, $message) use (&$problems) {
        $problems[] = $message;
    });
    if (!session_start() || $problems) {
        note(str_contains($problems[0], 'session lock') ? 'no' : 'error', $name, $problems[0]);
        session_abort();
        return;
    }
    $visits = $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
    note('enter', $name);
    hold($name);
    note('leave', $name);
    session_write_close();
    note($problems ? 'error' : 'ok', $name, $problems[0] ?? $visits);
}

ini_set('session.save_handler', 'redis');
ini_set('redis.session.locking_enabled', '1');
ini_set('redis.session.lock_expire', LEASE_S);
ini_set('redis.session.lock_retries', '2');
ini_set('session.gc_maxlifetime', LEASE_S); // the default of 24 minutes can end during a long run
ini_set('session.use_cookies', '0');
ini_set('session.cache_limiter', '');
while (($child = pcntl_fork()) > 0) {
    pcntl_waitpid($child, $status);
    usleep(2 * PAUSE_US);
}
$name = state();
note('try', $name);
try {
    request($name);
} catch (RedisException | RuntimeException $error) {
    note('error', $name, describe($error));
}
