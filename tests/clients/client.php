<?php
// Load (README.md) with phpredis.
//
//   client.php version | load --resp 2 --stop FILE [--sentinel] HOST:PORT...
if ($argv[1] == 'version') {
    exit('phpredis ' . phpversion('redis') . "\n");
}
$stop_file = $argv[5];
$sentinel = $argv[6] == '--sentinel';
$addresses = array_slice($argv, $sentinel ? 7 : 6);

function connect(string $address, bool $sentinel): Redis
{
    [$host, $port] = explode(':', $address);
    if ($sentinel) {
        $client = version_compare(phpversion('redis'), '6', '<')
            ? new RedisSentinel($host, $port)
            : new RedisSentinel(['host' => $host, 'port' => (int)$port]);
        [$host, $port] = $client->getMasterAddrByName('concordkv') ?: [$host, $port];
    }
    $client = new Redis();
    $client->connect($host, $port);
    $client->select(5);
    return $client;
}

// The counter is between the acknowledged and the sent increments.
$acknowledged = $sent = $rounds = $failures = 0;
while (!file_exists($stop_file)) {
    try {
        $client ??= connect($addresses[$failures % count($addresses)], $sentinel);
        $sent++;
        $client->multi($rounds % 2 ? Redis::MULTI : Redis::PIPELINE);
        $client->get('php');
        $client->incr('php');
        $client->get('php');
        $replies = $client->exec() ?: throw new RedisException('connection lost');
        $n = (int)$replies[0];
        if (array_map('intval', $replies) !== [$n, $n + 1, $n + 1] ||
            $n < $acknowledged || $n >= $sent) {
            throw new LogicException(json_encode([$replies, $acknowledged, $sent]));
        }
        $acknowledged = $sent = $n + 1;
        echo 'rounds ', ++$rounds, "\n";
    } catch (RedisException $error) {
        if (++$failures > 1000) {
            throw $error;
        }
        $client = null;
        usleep(20000);
    }
}
echo "load: $rounds rounds, $failures failed connections\n";
