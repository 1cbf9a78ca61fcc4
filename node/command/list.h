/* clang-format off */
/* The table of commands, in the order of their names. README.md describes how
 * to add one.
 *
 *   COMMAND(code, name, arity, flags, keys, check, run, group, since, summary)
 *
 * code    the command in log entries. Never change or reuse a code, even if its
 *         command is removed. Next: 73;
 *         227 for a command that is never logged.
 * arity   the number of arguments with the name; negative: the minimum
 * flags   enum command_flags
 * keys    which arguments are keys: NO_KEYS, ONE_KEY (the first argument),
 *         SECOND_KEY (only the second), FROM_SECOND_KEY (all but the first),
 *         TWO_KEYS, ALL_KEYS or KEY_VALUE_PAIRS
 * check   none, or command_check_<check>, which validates the arguments
 * run     command_<run>; none if node/service executes the command
 * group, since, summary   as in the documentation of Redis
 *
 * There is no include guard: each file that includes this one defines COMMAND.
 */
COMMAND(69, ACL, -2, COMMAND_NEW | COMMAND_LOCAL, NO_KEYS, acl, acl, "server",
        "6.0.0", "A container for Access List Control commands")
COMMAND(24, APPEND, 3, COMMAND_WRITE | COMMAND_FAST | COMMAND_DENYOOM, ONE_KEY,
        none, append, "string", "2.0.0", "Append a value to a key")
COMMAND(223, AUTH, -2, COMMAND_LOCAL | COMMAND_FAST | COMMAND_NO_AUTH, NO_KEYS,
        auth, none, "connection", "1.0.0", "Authenticate to the server")
COMMAND(61, BITCOUNT, -2, COMMAND_READ, ONE_KEY, none, bitcount, "bitmap",
        "2.6.0", "Count set bits in a string")
COMMAND(66, BITFIELD, -2, COMMAND_NEW | COMMAND_WRITE | COMMAND_DENYOOM, ONE_KEY, bitfield,
        bitfield, "bitmap", "3.2.0",
        "Perform arbitrary bitfield integer operations on strings")
COMMAND(67, BITFIELD_RO, -2, COMMAND_NEW | COMMAND_READ | COMMAND_FAST, ONE_KEY, bitfield,
        bitfield, "bitmap", "6.0.0",
        "Perform arbitrary bitfield integer operations on strings. Read-only "
        "variant of BITFIELD")
COMMAND(65, BITOP, -4, COMMAND_NEW | COMMAND_WRITE | COMMAND_DENYOOM, FROM_SECOND_KEY, bitop,
        bitop, "bitmap", "2.6.0", "Perform bitwise operations between strings")
COMMAND(62, BITPOS, -3, COMMAND_READ, ONE_KEY, bitpos, bitpos, "bitmap",
        "2.8.7", "Find first bit set or clear in a string")
COMMAND(43, CLIENT, -2, COMMAND_LOCAL, NO_KEYS, client, none, "connection",
        "2.4.0", "A container for client connection commands")
COMMAND(202, CLUSTER, -2, COMMAND_LOCAL, NO_KEYS, subcommand, none, "cluster",
        "3.0.0", "A container for cluster commands")
COMMAND(4, COMMAND, -1, COMMAND_LOCAL, NO_KEYS, subcommand, command, "server",
        "2.8.13", "Get array of command details")
COMMAND(200, CONCORDKV, -2, COMMAND_LOCAL | COMMAND_ADMIN, NO_KEYS, none,
        none, "server", "1.0.0", "A container for commands to operators")
COMMAND(5, CONFIG, -2, COMMAND_LOCAL | COMMAND_AFTER_EXEC, NO_KEYS, subcommand,
        none, "server", "2.0.0", "Get the values of configuration parameters")
COMMAND(40, COPY, -3, COMMAND_WRITE | COMMAND_DENYOOM | COMMAND_KEYSPACE,
        TWO_KEYS, copy, copy, "generic", "6.2.0", "Copy a key")
COMMAND(8, DBSIZE, 1, COMMAND_READ | COMMAND_FAST | COMMAND_KEYSPACE, NO_KEYS,
        none, dbsize, "server", "1.0.0", "Return the number of keys")
COMMAND(15, DECR, 2, COMMAND_WRITE | COMMAND_FAST | COMMAND_DENYOOM, ONE_KEY,
        none, decr, "string", "1.0.0",
        "Decrement the integer value of a key by one")
COMMAND(17, DECRBY, 3, COMMAND_WRITE | COMMAND_FAST | COMMAND_DENYOOM, ONE_KEY,
        incrby, decrby, "string", "1.0.0",
        "Decrement the integer value of a key by the given number")
COMMAND(12, DEL, -2, COMMAND_WRITE | COMMAND_KEYSPACE, ALL_KEYS, none, del,
        "generic", "1.0.0", "Delete a key")
COMMAND(64, DELEX, -2, COMMAND_WRITE | COMMAND_FAST, ONE_KEY, delex, delex,
        "string", "8.4.0",
        "Delete a key if its value is, or is not, the given string")
COMMAND(63, DELIFEQ, 3, COMMAND_WRITE | COMMAND_FAST, ONE_KEY, none, delifeq,
        "string", "9.0.0", "Delete a key if its value is the given string")
COMMAND(212, DISCARD, 1, COMMAND_LOCAL | COMMAND_FAST | COMMAND_TRANSACTION,
        NO_KEYS, none, none, "transactions", "2.0.0",
        "Discard all commands issued after MULTI")
COMMAND(70, DUMP, 2, COMMAND_READ | COMMAND_KEYSPACE, ONE_KEY, none, dump,
        "generic", "2.6.0",
        "Return a serialized version of the value stored at the specified key.")
COMMAND(2, ECHO, 2, COMMAND_LOCAL | COMMAND_FAST | COMMAND_MULTI, NO_KEYS, none,
        echo, "connection", "1.0.0", "Echo the given string")
COMMAND(211, EXEC, 1, COMMAND_LOCAL | COMMAND_TRANSACTION, NO_KEYS, none, none,
        "transactions", "1.2.0", "Execute all commands issued after MULTI")
COMMAND(13, EXISTS, -2, COMMAND_READ | COMMAND_FAST | COMMAND_KEYSPACE,
        ALL_KEYS, none, exists, "generic", "1.0.0", "Determine if a key exists")
COMMAND(44, EXPIRE, -3, COMMAND_WRITE | COMMAND_FAST | COMMAND_KEYSPACE,
        ONE_KEY, expire, expire, "generic", "1.0.0",
        "Set a key's time to live in seconds")
COMMAND(45, EXPIREAT, -3, COMMAND_WRITE | COMMAND_FAST | COMMAND_KEYSPACE,
        ONE_KEY, expire, expire, "generic", "1.2.0",
        "Set the expiration for a key as a UNIX timestamp")
COMMAND(46, EXPIRETIME, 2, COMMAND_READ | COMMAND_FAST | COMMAND_KEYSPACE,
        ONE_KEY, none, expiretime, "generic", "7.0.0",
        "Get the expiration Unix timestamp for a key")
COMMAND(21, FLUSHALL, -1, COMMAND_WRITE | COMMAND_KEYSPACE | COMMAND_DANGEROUS,
        NO_KEYS, flush, flush, "server", "1.0.0", "Remove all keys")
COMMAND(22, FLUSHDB, -1, COMMAND_WRITE | COMMAND_KEYSPACE | COMMAND_DANGEROUS,
        NO_KEYS, flush, flush, "server", "1.0.0",
        "Remove all keys of the database")
COMMAND(11, GET, 2, COMMAND_READ | COMMAND_FAST, ONE_KEY, none, get, "string",
        "1.0.0", "Get the value of a key")
COMMAND(60, GETBIT, 3, COMMAND_READ | COMMAND_FAST, ONE_KEY, getbit, getbit,
        "bitmap", "2.2.0",
        "Returns the bit value at offset in the string value stored at key")
COMMAND(27, GETDEL, 2, COMMAND_WRITE | COMMAND_FAST, ONE_KEY, none, getdel,
        "string", "6.2.0", "Get the value of a key and delete the key")
COMMAND(47, GETEX, -2, COMMAND_WRITE | COMMAND_FAST, ONE_KEY, getex, getex,
        "string", "6.2.0",
        "Get the value of a key and optionally set its expiration")
COMMAND(29, GETRANGE, 4, COMMAND_READ, ONE_KEY, getrange, getrange, "string",
        "2.4.0", "Get a substring of the string stored at a key")
COMMAND(25, GETSET, 3, COMMAND_WRITE | COMMAND_FAST | COMMAND_DENYOOM, ONE_KEY,
        none, getset, "string", "1.0.0",
        "Set the string value of a key and return its old value")
COMMAND(41, HELLO, -1, COMMAND_LOCAL | COMMAND_FAST | COMMAND_NO_AUTH, NO_KEYS,
        hello, none, "connection", "6.0.0", "Handshake with Redis")
COMMAND(14, INCR, 2, COMMAND_WRITE | COMMAND_FAST | COMMAND_DENYOOM, ONE_KEY,
        none, incr, "string", "1.0.0",
        "Increment the integer value of a key by one")
COMMAND(16, INCRBY, 3, COMMAND_WRITE | COMMAND_FAST | COMMAND_DENYOOM, ONE_KEY,
        incrby, incrby, "string", "1.0.0",
        "Increment the integer value of a key by the given amount")
COMMAND(32, INCRBYFLOAT, 3, COMMAND_WRITE | COMMAND_FAST | COMMAND_DENYOOM,
        ONE_KEY, incrbyfloat, incrbyfloat, "string", "2.6.0",
        "Increment the float value of a key by the given amount")
COMMAND(6, INFO, -1, COMMAND_LOCAL | COMMAND_DANGEROUS | COMMAND_AFTER_EXEC,
        NO_KEYS, none, none, "server", "1.0.0",
        "Get information and statistics about the server")
COMMAND(35, KEYS, 2,
        COMMAND_READ | COMMAND_KEYSPACE | COMMAND_DANGEROUS | COMMAND_NO_MULTI,
        NO_KEYS, keys, keys, "generic", "1.0.0",
        "Find all keys matching the given pattern")
COMMAND(201, LASTSAVE, 1,
        COMMAND_LOCAL | COMMAND_FAST | COMMAND_ADMIN | COMMAND_AFTER_EXEC,
        NO_KEYS, none, none, "server", "1.0.0",
        "Get the UNIX time stamp of the last successful save to disk")
COMMAND(220, LATENCY, -2, COMMAND_LOCAL, NO_KEYS, subcommand,
        latency, "server", "2.8.13", "A container for latency diagnostics commands")
COMMAND(68, LCS, -3, COMMAND_NEW | COMMAND_READ, TWO_KEYS, lcs, lcs, "string", "7.0.0",
        "Find longest common substring")
COMMAND(72, MEMORY, -3, COMMAND_READ, SECOND_KEY, memory, memory, "server",
        "4.0.0", "A container for memory diagnostics commands")
COMMAND(18, MGET, -2, COMMAND_READ | COMMAND_FAST, ALL_KEYS, none, mget,
        "string", "1.0.0", "Get the values of all given keys")
COMMAND(57, MOVE, 3, COMMAND_WRITE | COMMAND_FAST | COMMAND_KEYSPACE, ONE_KEY,
        move, move, "generic", "1.0.0", "Move a key to another database")
COMMAND(19, MSET, -3, COMMAND_WRITE | COMMAND_DENYOOM, KEY_VALUE_PAIRS, mset,
        mset, "string", "1.0.1", "Set multiple keys to multiple values")
COMMAND(28, MSETNX, -3, COMMAND_WRITE | COMMAND_DENYOOM, KEY_VALUE_PAIRS, mset,
        msetnx, "string", "1.0.1",
        "Set multiple keys to multiple values, only if none of the keys exist")
COMMAND(210, MULTI, 1, COMMAND_LOCAL | COMMAND_FAST | COMMAND_TRANSACTION,
        NO_KEYS, none, none, "transactions", "1.2.0",
        "Mark the start of a transaction block")
COMMAND(48, PERSIST, 2, COMMAND_WRITE | COMMAND_FAST | COMMAND_KEYSPACE,
        ONE_KEY, none, persist, "generic", "2.2.0",
        "Remove the expiration from a key")
COMMAND(49, PEXPIRE, -3, COMMAND_WRITE | COMMAND_FAST | COMMAND_KEYSPACE,
        ONE_KEY, expire, expire, "generic", "2.6.0",
        "Set a key's time to live in milliseconds")
COMMAND(50, PEXPIREAT, -3, COMMAND_WRITE | COMMAND_FAST | COMMAND_KEYSPACE,
        ONE_KEY, expire, expire, "generic", "2.6.0",
        "Set the expiration for a key as a UNIX timestamp specified in "
        "milliseconds")
COMMAND(51, PEXPIRETIME, 2, COMMAND_READ | COMMAND_FAST | COMMAND_KEYSPACE,
        ONE_KEY, none, pexpiretime, "generic", "7.0.0",
        "Get the expiration Unix timestamp for a key in milliseconds")
COMMAND(1, PING, -1, COMMAND_LOCAL | COMMAND_FAST | COMMAND_MULTI, NO_KEYS,
        ping, ping, "connection", "1.0.0", "Ping the server")
COMMAND(52, PSETEX, 4, COMMAND_WRITE | COMMAND_DENYOOM, ONE_KEY, setex, setex,
        "string", "2.6.0",
        "Set the value and expiration in milliseconds of a key")
COMMAND(218, PSUBSCRIBE, -2, COMMAND_LOCAL, NO_KEYS, psubscribe, none, "pubsub",
        "2.0.0",
        "Listen for messages published to channels matching the given patterns")
COMMAND(53, PTTL, 2, COMMAND_READ | COMMAND_FAST | COMMAND_KEYSPACE, ONE_KEY,
        none, pttl, "generic", "2.6.0",
        "Get the time to live for a key in milliseconds")
COMMAND(219, PUNSUBSCRIBE, -1, COMMAND_LOCAL, NO_KEYS, none, none, "pubsub",
        "2.0.0",
        "Stop listening for messages posted to channels matching the given "
        "patterns")
COMMAND(3, QUIT, -1, COMMAND_LOCAL | COMMAND_FAST | COMMAND_NO_AUTH, NO_KEYS,
        none, none, "connection", "1.0.0", "Close the connection")
COMMAND(36, RANDOMKEY, 1, COMMAND_READ | COMMAND_KEYSPACE, NO_KEYS, none,
        randomkey, "generic", "1.0.0", "Return a random key from the keyspace")
COMMAND(203, READONLY, 1, COMMAND_LOCAL | COMMAND_FAST, NO_KEYS, none, none,
        "cluster", "3.0.0",
        "Enables read-only queries for a connection to a replica node")
COMMAND(204, READWRITE, 1, COMMAND_LOCAL | COMMAND_FAST, NO_KEYS, none, none,
        "cluster", "3.0.0",
        "Enables read-write queries for a connection to a replica node")
COMMAND(38, RENAME, 3, COMMAND_WRITE | COMMAND_KEYSPACE, TWO_KEYS, none, rename,
        "generic", "1.0.0", "Rename a key")
COMMAND(39, RENAMENX, 3, COMMAND_WRITE | COMMAND_FAST | COMMAND_KEYSPACE,
        TWO_KEYS, none, renamenx, "generic", "1.0.0",
        "Rename a key, only if the new key does not exist")
COMMAND(42, RESET, 1, COMMAND_LOCAL | COMMAND_FAST | COMMAND_NO_AUTH, NO_KEYS,
        none, none, "connection", "6.2.0", "Reset the connection")
COMMAND(71, RESTORE, -4,
        COMMAND_WRITE | COMMAND_DENYOOM | COMMAND_KEYSPACE | COMMAND_DANGEROUS,
        ONE_KEY, restore, restore, "generic", "2.6.0",
        "Create a key using the provided serialized value, previously obtained "
        "using DUMP.")
COMMAND(214, ROLE, 1,
        COMMAND_LOCAL | COMMAND_FAST | COMMAND_DANGEROUS | COMMAND_AFTER_EXEC,
        NO_KEYS, none, none, "server", "2.8.12",
        "Return the role of the instance in the context of replication")
COMMAND(225, SAVE, 1, COMMAND_LOCAL | COMMAND_ADMIN, NO_KEYS, none, none,
        "server", "1.0.0", "Synchronously save the dataset to disk")
COMMAND(20, SCAN, -2, COMMAND_READ | COMMAND_KEYSPACE | COMMAND_NO_MULTI,
        NO_KEYS, scan, scan, "generic", "2.8.0",
        "Incrementally iterate the keys space")
COMMAND(9, SELECT, 2, COMMAND_LOCAL | COMMAND_FAST | COMMAND_MULTI, NO_KEYS,
        select, select, "connection", "1.0.0",
        "Change the selected database for the current connection")
COMMAND(215, SENTINEL, -2, COMMAND_LOCAL | COMMAND_DANGEROUS, NO_KEYS,
        subcommand, none, "sentinel", "2.8.4", "A container for Sentinel commands")
COMMAND(10, SET, -3, COMMAND_WRITE | COMMAND_DENYOOM, ONE_KEY, set, set,
        "string", "1.0.0", "Set the string value of a key")
COMMAND(59, SETBIT, 4, COMMAND_WRITE | COMMAND_DENYOOM, ONE_KEY, setbit, setbit,
        "bitmap", "2.2.0",
        "Sets or clears the bit at offset in the string value stored at key")
COMMAND(54, SETEX, 4, COMMAND_WRITE | COMMAND_DENYOOM, ONE_KEY, setex, setex,
        "string", "2.0.0", "Set the value and expiration of a key")
COMMAND(26, SETNX, 3, COMMAND_WRITE | COMMAND_FAST | COMMAND_DENYOOM, ONE_KEY,
        none, setnx, "string", "1.0.0",
        "Set the value of a key, only if the key does not exist")
COMMAND(30, SETRANGE, 4, COMMAND_WRITE | COMMAND_DENYOOM, ONE_KEY, setrange,
        setrange, "string", "2.2.0",
        "Overwrite part of a string at key starting at the specified offset")
COMMAND(226, SHUTDOWN, -1, COMMAND_LOCAL | COMMAND_ADMIN, NO_KEYS, shutdown,
        none, "server", "1.0.0",
        "Synchronously save the dataset to disk and then shut down the server")
COMMAND(224, SLOWLOG, -2, COMMAND_LOCAL, NO_KEYS, slowlog,
        none, "server", "2.2.12", "A container for slow log commands")
COMMAND(23, STRLEN, 2, COMMAND_READ | COMMAND_FAST, ONE_KEY, none, strlen,
        "string", "2.2.0", "Get the length of the value stored in a key")
COMMAND(216, SUBSCRIBE, -2, COMMAND_LOCAL, NO_KEYS, subscribe, none, "pubsub",
        "2.0.0", "Listen for messages published to the given channels")
COMMAND(31, SUBSTR, 4, COMMAND_READ, ONE_KEY, getrange, getrange, "string",
        "1.0.0", "Get a substring of the string stored at a key")
COMMAND(58, SWAPDB, 3,
        COMMAND_WRITE | COMMAND_FAST | COMMAND_KEYSPACE | COMMAND_DANGEROUS,
        NO_KEYS, swapdb, swapdb, "server", "4.0.0", "Swap two Redis databases")
COMMAND(7, TIME, 1, COMMAND_LOCAL | COMMAND_FAST | COMMAND_MULTI, NO_KEYS, none,
        time, "server", "2.6.0", "Return the current server time")
COMMAND(37, TOUCH, -2, COMMAND_READ | COMMAND_FAST | COMMAND_KEYSPACE, ALL_KEYS,
        none, exists, "generic", "3.2.1",
        "Alters the last access time of a key(s). Returns the number of "
        "existing keys specified.")
COMMAND(55, TTL, 2, COMMAND_READ | COMMAND_FAST | COMMAND_KEYSPACE, ONE_KEY,
        none, ttl, "generic", "1.0.0",
        "Get the time to live for a key in seconds")
COMMAND(34, TYPE, 2, COMMAND_READ | COMMAND_FAST | COMMAND_KEYSPACE, ONE_KEY,
        none, type, "generic", "1.0.0", "Determine the type stored at key")
COMMAND(33, UNLINK, -2, COMMAND_WRITE | COMMAND_FAST | COMMAND_KEYSPACE,
        ALL_KEYS, none, del, "generic", "4.0.0",
        "Delete a key asynchronously in another thread. Otherwise it is just "
        "as DEL, but non blocking.")
COMMAND(217, UNSUBSCRIBE, -1, COMMAND_LOCAL, NO_KEYS, none, none, "pubsub",
        "2.0.0", "Stop listening for messages posted to the given channels")
COMMAND(56, UNWATCH, 1,
        COMMAND_LOCAL | COMMAND_FAST | COMMAND_TRANSACTION | COMMAND_MULTI,
        NO_KEYS, none, unwatch, "transactions", "2.2.0",
        "Forget about all watched keys")
COMMAND(205, WAIT, 3, COMMAND_LOCAL, NO_KEYS, wait, none, "generic", "3.0.0",
        "Wait for the synchronous replication of all the write commands sent "
        "in the context of the current connection")
COMMAND(213, WATCH, -2, COMMAND_LOCAL | COMMAND_FAST | COMMAND_TRANSACTION,
        ALL_KEYS, none, none, "transactions", "2.2.0",
        "Watch the given keys to determine execution of the MULTI/EXEC block")
