<?php
// What the PHP programs share: the addresses, the journal and the state (../README.md).
const PAUSE_US = 50000;
const LEASE_S = 3600;
define('URL', getenv('APP_URL')); // of a gateway; false: the program connects to NODES
define('NODES', array_map(fn ($node) => explode(':', $node), explode(',', getenv('APP_NODES'))));

function note(string $event, string $key, string $value = ''): void
{
    $line = sprintf("%s %d %s %s\n", $event, getmypid(), $key, preg_replace('/\s+/', ' ', $value));
    file_put_contents(getenv('APP_DIR') . '/journal', $line, FILE_APPEND);
}

// The message of an exception, and those of its causes.
function describe(?Throwable $error): string
{
    return $error ? $error->getMessage() . ' ' . describe($error->getPrevious()) : '';
}

function state(): string
{
    return readlink(getenv('APP_DIR') . '/state');
}

// If $name is a state that asks for it, wait until the state changes.
function hold(string $name): void
{
    if (str_starts_with($name, 'hold')) {
        note('hold', $name);
        while (state() === $name) {
            usleep(PAUSE_US);
        }
    }
}
