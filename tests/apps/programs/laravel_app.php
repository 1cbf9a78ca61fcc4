<?php
// The queue of Laravel: `worker`, `load` or `tour`. Without the rest of the framework,
// this file connects the components, and starts the worker as `artisan queue:work` does.
use Illuminate\Container\Container;
use Illuminate\Contracts;
use Illuminate\Queue\Capsule\Manager;
use Illuminate\Queue\InteractsWithQueue;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Redis\RedisManager;
use Illuminate\Support\Str;

error_reporting(E_ALL & ~E_DEPRECATED);
foreach (['Bus', 'Events', 'Queue', 'Redis'] as $component) {
    require_once "Illuminate/$component/autoload.php";
}
require_once 'Predis/autoload.php';
require __DIR__ . '/journal.php';

const BACKLOG_PAUSE_S = 1;
const BATCH = 1000;
const N_LETTERS = 30000;

class Job implements Contracts\Queue\ShouldQueue
{
    public function __construct(public int $number)
    {
    }

    public function handle(): void
    {
        hold(state());
        note('ran', $this->number);
    }
}

class Letter extends Job
{
    public static int $n_sent = 0;
    public string $text;

    public function __construct(int $number)
    {
        parent::__construct($number);
        $this->text = str_repeat('x', 400);
    }

    public function handle(): void
    {
        self::$n_sent++;
    }
}

// Releases itself when it first runs, and so passes through the delayed jobs twice.
class Released implements Contracts\Queue\ShouldQueue
{
    use InteractsWithQueue;

    public function __construct(public string $path)
    {
    }

    public function handle(): void
    {
        $this->attempts() === 1 ? $this->release() : touch($this->path);
    }
}

// Predis 1.1 never asks a Sentinel again that has failed once.
function renew_client(Throwable $e): void
{
    if ($e instanceof Predis\ClientException) {
        Container::getInstance()->make('redis')->purge();
    }
}

class Reporter implements Contracts\Debug\ExceptionHandler
{
    public function report(Throwable $e)
    {
        note('error', '-', describe($e));
        renew_client($e);
    }

    public function shouldReport(Throwable $e)
    {
        return true;
    }

    public function render($request, Throwable $e)
    {
        throw $e;
    }

    public function renderForConsole($output, Throwable $e)
    {
        throw $e;
    }
}

function sentinel_settings(): array
{
    $sentinels = array_map(fn ($node) => "tcp://$node[0]:$node[1]?timeout=2&read_write_timeout=2", NODES);
    $redis = [
        'client' => 'predis',
        'default' => [
            ...$sentinels,
            'options' => ['replication' => 'sentinel', 'service' => 'concordkv',
                          'parameters' => ['database' => 9, 'read_write_timeout' => 10]],
        ],
    ];
    return $redis;
}

function application(): Manager
{
    $redis = URL ? ['client' => 'phpredis', 'default' => ['url' => URL . '/9']] : sentinel_settings();
    $connection = ['driver' => 'redis', 'queue' => 'default', 'retry_after' => 90, 'migration_batch_size' => 100000];
    $app = Container::getInstance();
    $app->instance('redis', new RedisManager($app, $redis['client'], $redis));
    $app->instance(Contracts\Container\Container::class, $app);
    $app->instance(Contracts\Bus\Dispatcher::class, new Illuminate\Bus\Dispatcher($app));
    $app->instance(Contracts\Events\Dispatcher::class, new Illuminate\Events\Dispatcher($app));
    $manager = new Manager($app);
    $manager->addConnection($connection);
    return $manager;
}

function worker(Manager $manager): Worker
{
    $events = $manager->getContainer()->make(Contracts\Events\Dispatcher::class);
    return new Worker($manager->getQueueManager(), $events, new Reporter(), fn () => false);
}

function produce(Contracts\Queue\Queue $queue): void
{
    for ($number = 0;; $number++, usleep(PAUSE_US)) {
        if (file_exists(getenv('APP_DIR') . '/backlog')) {
            sleep(BACKLOG_PAUSE_S);
        }
        note('try', $number);
        try {
            note($queue->push(new Job($number)) ? 'ok' : 'no', $number);
        } catch (Exception $error) {
            note('error', $number, describe($error));
            renew_client($error);
        }
    }
}

function tour(Manager $manager, WorkerOptions $options): void
{
    $queue = $manager->getConnection();
    $queue->later(1, new Released($path = getenv('APP_DIR') . '/tour-' . getmypid()));
    while (!file_exists($path)) {
        usleep(PAUSE_US);
    }

    // A newsletter: before it takes a job, a worker moves all due jobs with one script.
    fill($queue, $name = 'letters-' . getmypid(), Letter::class, N_LETTERS);
    for ($i = 0; $i < 3; $i++) {
        worker($manager)->runNextJob('default', $name, $options);
    }
    $redis = $queue->getConnection();
    $found = [Letter::$n_sent, $redis->zcard("queues:$name:delayed"), $redis->llen("queues:$name")];
    $queue->clear($name);
    if ($found !== [3, 0, N_LETTERS - 3]) {
        throw new RuntimeException(vsprintf('%d letters are sent, %d delayed and %d queued', $found));
    }
}

// Add delayed jobs that are all due.
// Laravel enqueues one job, and the others are copies of it.
function fill(Contracts\Queue\Queue $queue, string $name, string $class, int $n_jobs): void
{
    $queue->later(0, new $class(0), queue: $name);
    $redis = $queue->getConnection();
    $job = json_decode($redis->zrange("queues:$name:delayed", 0, 0)[0], true);
    for ($number = 1, $now = time(); $number < $n_jobs;) {
        $end = min($number + BATCH, $n_jobs);
        for ($batch = []; $number < $end; $number++) {
            $job['uuid'] = (string) Str::uuid();
            $job['id'] = Str::random(32);
            $job['data']['command'] = serialize(new $class($number));
            $batch[] = json_encode($job);
        }
        $redis->zadd("queues:$name:delayed", array_fill_keys($batch, $now));
    }
}

$manager = application();
$options = new WorkerOptions(timeout: 0, sleep: 0.1, maxTries: 10);
exit(match ($argv[1]) {
    'worker' => worker($manager)->daemon('default', 'default', $options),
    'load' => produce($manager->getConnection()),
    'tour' => tour($manager, $options),
} ?? 0);
