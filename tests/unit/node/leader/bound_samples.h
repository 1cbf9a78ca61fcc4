/* Expensive calls of each command that a log entry can hold, for test_bound.c.
 *
 * A semicolon separates commands. In a command:
 *   (words)  128 times, which also fills a packed collection
 *   [words]  1,000 times
 *   #        a new number, at the end of a word
 *   @        a new string of 50,000 bytes
 *   $        the last reply of DUMP, for the key a
 *   +        before its name: send the command 128 times */
#ifndef TESTS_UNIT_NODE_REPLICA_BOUND_SAMPLES_H
#define TESTS_UNIT_NODE_REPLICA_BOUND_SAMPLES_H

/* Each call runs alone on each kind of data, and must succeed. */
static const struct samples {
    const char *data[4]; /* ends with NULL */
    const char *calls;
} samples[] = {
    {{"SET a 1; SET b 2", "SETRANGE a 300000 x; SET b @"},
     "APPEND a @; BITCOUNT a; BITFIELD d# SET u8 4000000 1; "
     "BITFIELD a (INCRBY i64 0 9223372036854775807); "
     "BITFIELD_RO a (GET i64 0); BITOP OR d# (a); BITOP NOT d# a; "
     "BITPOS a 1; COPY a d#; DEL (a); DELEX b IFEQ @; DELIFEQ b @; DUMP a; "
     "EXISTS (a); GET a; GETBIT a 9; GETDEL a; GETEX a EX 99; "
     "GETRANGE a 0 -1; GETSET a @; LCS a none; MGET (a); MOVE a 1; "
     "MSET (d# #) a @; MSETNX (d# #); PSETEX @ 99000 @; RENAME a @; "
     "MSETEX 129 (d# #) @ @ EX 99; SET a @ IFNE @ GET; "
     "RENAMENX a @; RESTORE d# 0 $; RESTORE-ASKING d# 0 $; SET a @ GET; "
     "SET d# @; SETBIT d# 4000000 1; SETEX @ 99 @; SETNX d# @; "
     "SETRANGE d# 500000 x; SETRANGE a 300001 x; STRLEN a; SUBSTR a 0 -1; "
     "TOUCH (a); UNLINK (a)"},
    {{"SET a 1"},
     "ACL SETUSER u on; CONFIG SET notify-keyspace-events g; DBSIZE; "
     "DECR @; DECRBY @ 2; ECHO @; EXPIRE a 99; EXPIREAT a 9999999999; "
     "EXPIRETIME a; FLUSHALL; FLUSHDB; IMPORT; INCR @; INCRBY @ 2; "
     "INCRBYFLOAT d# 1e4000; MEMORY USAGE a; MEMORY HELP; OBJECT HELP; "
     "PERSIST a; PEXPIRE a 99000; PEXPIREAT a 9999999999999; PEXPIRETIME a; "
     "PING @; PTTL a; PUBLISH c @; RANDOMKEY; REVISION a; SELECT 1; "
     "SPUBLISH c @; SWAPDB 0 1; TIME; TTL a; TYPE a; UNWATCH; PFSELFTEST"},
    {{"PFADD a 1", "PFADD a [# # #]"},
     "PFADD d# [# # #]; PFCOUNT (a); PFDEBUG GETREG a; PFMERGE d# (a)"},
    {{"RPUSH a [#]", "RPUSH a @ @ @"},
     "BLMOVE a b LEFT LEFT 0; BLMPOP 0 128 (a) LEFT COUNT 9999; "
     "BLPOP (a) 0; BRPOP (a) 0; BRPOPLPUSH a b 0; COPY a d#; DUMP a; "
     "LINDEX a -1; LINSERT a AFTER none @; LLEN a; LMOVE a b LEFT LEFT; "
     "LMPOP 128 (a) LEFT COUNT 9999; LPOP a; LPOP a 9999; "
     "LPOS a none COUNT 0; LPUSH a [#]; LPUSHX a @; LRANGE a 0 -1; "
     "LRANGE a 0 999; LREM a 0 none; LSET a 1 @; LTRIM a 0 0; MOVE a 1; "
     "RESTORE d# 0 $; RPOP a 9999; RPOPLPUSH a b; RPUSH a @ @; "
     "RPUSHX a (#); SORT a ALPHA STORE d#; "
     "SORT a BY w* GET w* GET w* STORE d#; SORT_RO a ALPHA"},
    {{"HSET a [# #]", "HSET a 1 @ 2 @ @ @", "HSET a (# #)"},
     "COPY a d#; HDEL a (1); HEXISTS a 1; HGET a 1; HGETALL a; "
     "HINCRBY a @ 1; HINCRBYFLOAT a f# 1e4000; HKEYS a; HLEN a; "
     "HMGET a (1); HMSET a (# #); HRANDFIELD a -20 WITHVALUES; HSCAN a 0; "
     "HSET a [# #]; HSETNX a # #; HSTRLEN a 1; HVALS a"},
    {{"HSET a 1 @ [# #]", "HSETEX a EX 99 FIELDS 3 1 @ @ 1 @ 1",
      "HSET a (# #)"},
     "RESTORE d# 0 $; "
     "COPY a d#; HEXPIRE a 9 FIELDS 128 (1); HPEXPIRE a 9 FIELDS 1 1; "
     "HEXPIREAT a 9999999999 FIELDS 1 1; HPEXPIREAT a 1 FIELDS 1 1; "
     "HEXPIRETIME a FIELDS 128 (1); HPEXPIRETIME a FIELDS 1000 [1]; "
     "HTTL a FIELDS 128 (1); HPTTL a FIELDS 128 (1); HPERSIST a FIELDS 1 1; "
     "HGETDEL a FIELDS 128 (1); HGETEX a EX 9 FIELDS 128 (1); "
     "HSETEX a EX 9 FIELDS 1000 [# #]; HSETEX a EX 9 FIELDS 1 # #; "
     "HSETEX @ EX 9 FIELDS 3 @ 1 @ 1 @ 1"},
    {{"SADD a [#] m; SADD b (#)", "SADD a @ @ @ m; SADD b @ @ @"},
     "COPY a d#; SADD b #; SCARD a; SDIFF a (b); SDIFFSTORE d# a (b); "
     "SINTER (a); SINTERCARD 128 (a); SINTERSTORE d# (a); SISMEMBER a m; "
     "SMEMBERS a; SMISMEMBER a (m); SMOVE a b m; SPOP a; SPOP a 999; "
     "SRANDMEMBER a -20; SREM a (m); SSCAN a 0; SUNION (a); "
     "SUNIONSTORE d# (a); ZUNIONSTORE d# 2 a b; ZINTERSTORE d# 1 a; "
     "SUNIONSTORE d# a; SORT a ALPHA STORE d#; RESTORE d# 0 $"},
    {{"ZADD a [1.1e-300 #]; ZADD b (1 #)", "ZADD a 1 @ 1 @ 1 @"},
     "BZMPOP 0 128 (a) MIN COUNT 9999; BZPOPMAX (a) 0; BZPOPMIN (a) 0; "
     "COPY a d#; RESTORE d# 0 $; ZADD a 1 @ 1 @ 1 @; ZADD b 1 #; ZCARD a; "
     "ZCOUNT a 0 9; ZDIFF 129 a (b) WITHSCORES; ZDIFFSTORE d# 129 a (b); "
     "ZINCRBY a 1 @; ZINTER 128 (a) WITHSCORES; ZINTERCARD 128 (a); "
     "ZINTERSTORE d# 128 (a); ZLEXCOUNT a - +; "
     "ZMPOP 128 (a) MIN COUNT 9999; ZMSCORE a (1); ZPOPMAX a 9999; "
     "ZPOPMIN a; ZRANDMEMBER a -20 WITHSCORES; ZRANGE a 0 -1 WITHSCORES; "
     "ZRANGEBYLEX a - +; ZRANGEBYSCORE a 0 9 WITHSCORES; "
     "ZRANGESTORE d# a 0 -1; ZRANK a 1; ZREM a (1); ZREMRANGEBYLEX a - +; "
     "ZREMRANGEBYRANK a 1 -1; ZREMRANGEBYSCORE a 0 9; ZREVRANGE a 0 999; "
     "ZREVRANGEBYLEX a + -; ZREVRANGEBYSCORE a 9 0; ZREVRANK a 1; "
     "ZSCAN a 0; ZSCORE a 1; ZUNION 1 a WITHSCORES; ZUNIONSTORE d# 128 (a)"},
    {{"GEOADD a 1 1 m [1 1.# #]", "GEOADD a 1 1 m 1 1 @ 1 1 @"},
     "GEOADD a 1 1 @ 1 1 @; GEODIST a m m; GEOHASH a (m); GEOPOS a (m); "
     "GEORADIUS a 1 1 999 km ASC STORE d#; "
     "GEORADIUSBYMEMBER a m 999 km ASC STOREDIST d#; "
     "GEORADIUSBYMEMBER_RO a m 999 km; GEORADIUS_RO a 1 1 999 km; "
     "GEOSEARCH a FROMMEMBER m BYRADIUS 999 km WITHCOORD; "
     "GEOSEARCHSTORE d# a FROMMEMBER m BYRADIUS 999 km ASC"},
    {{"+XADD a 1-* (f v); XGROUP CREATE a g 0; XGROUP CREATE a h 0; "
      "XREADGROUP GROUP g c STREAMS a >",
      "XADD a 1-0 f @; XADD a 1-* @ @; XGROUP CREATE a g 0; "
      "XGROUP CREATE a h 0; XREADGROUP GROUP g c STREAMS a >"},
     "COPY a d#; DUMP a; XACK a g (1-0); XADD a MAXLEN 1 * @ @; "
     "XADD a * f v; XAUTOCLAIM a g d 0 0 COUNT 999; "
     "XACKDEL a g ACKED IDS 128 (1-0); XDELEX a DELREF IDS 128 (1-0); "
     "XCLAIM a h d 0 (1-0) FORCE; XDEL a (1-0); XGROUP DESTROY a g; "
     "XGROUP DELCONSUMER a g c; XGROUP CREATE d# g 0 MKSTREAM; "
     "XINFO STREAM a FULL COUNT 0; XINFO STREAM a; XLEN a; "
     "XPENDING a g - + 999; XRANGE a - +; XREAD STREAMS a a a 0 0 0; "
     "XREADGROUP GROUP h c COUNT 999 STREAMS a >; "
     "XREADGROUP GROUP g c STREAMS a a a 0 0 0; "
     "XREADGROUP GROUP g c COUNT 1 STREAMS a 0; XREVRANGE a + - COUNT 50; "
     "XSETID a 9-9; XTRIM a MAXLEN 1; RESTORE d# 0 $"},
};

#endif
