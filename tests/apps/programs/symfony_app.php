<?php
// The lock of Symfony: one of the clients that compete for it.
use Symfony\Component\Lock\Exception\LockConflictedException;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\LockInterface;
use Symfony\Component\Lock\Store\StoreFactory;

require 'Symfony/Component/Cache/autoload.php';
require 'Symfony/Component/Lock/autoload.php';
require __DIR__ . '/journal.php';

function lock_factory(): LockFactory
{
    if (URL) {
        return new LockFactory(StoreFactory::createStore(URL . '/7'));
    }
    $hosts = implode('&', array_map(fn ($node) => "host[$node[0]:$node[1]]", NODES));
    $dsn = "redis:?$hosts&redis_sentinel=concordkv&dbindex=7&timeout=2&read_timeout=10";
    return new LockFactory(StoreFactory::createStore($dsn));
}

// The result of $operation on the lock, or null after an error. A store keeps the
// address of its node, so an error calls for a new one.
function call(Key $key, callable $operation): ?bool
{
    static $factory;
    try {
        $factory ??= lock_factory();
        return $operation($factory->createLockFromKey($key, LEASE_S, false)) ?? true;
    } catch (LockConflictedException) {
        note('lost', $key);
        return false;
    } catch (Exception $error) {
        note('error', $key, describe($error));
        $factory = null;
        return null;
    }
}

for (;; usleep(PAUSE_US)) {
    $key = new Key($name = state());
    note('try', $name);
    $acquired = call($key, fn (LockInterface $lock) => $lock->acquire());
    if ($acquired !== null) {
        note($acquired ? 'ok' : 'no', $name);
    }
    if ($acquired) {
        note('enter', $name);
        hold($name);
        while (call($key, fn (LockInterface $lock) => $lock->refresh()) === null) {
            usleep(PAUSE_US);
        }
        note('leave', $name);
        call($key, fn (LockInterface $lock) => $lock->release());
    }
}
