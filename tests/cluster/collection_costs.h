/* The cases of test_command_cost.c for collections. At full size, these are as
 * large as a read may visit without a pause, which is its worst case. Otherwise
 * each name, and each number of four to seven digits, is divided by 16.
 *
 *   ;          separates commands
 *   !  ?       first word: a limit must, or may, refuse it; others must succeed
 *   ^          first word: as ! at full size, and otherwise as ?
 *   xN         first word: send the command N times at once
 *   *N ... |   repeat these words N times; | can be omitted at the end
 *   #          in a word: the number of the repetition, from 1
 *   @          the payload of the last DUMP
 *   $N  [$N    a name of 8 MiB less N bytes; the same as the end of a range */
#ifndef TESTS_CLUSTER_COLLECTION_COSTS_H
#define TESTS_CLUSTER_COLLECTION_COSTS_H

#include <stddef.h>

/* clang-format off */
static const char *const cases_of_hashes[] = {
    "DEL h; HSET h *130000 a# 1", "HGETALL h",
    "DUMP h", "RESTORE t 0 @ REPLACE",
    "HMSET h *130000 b# 1", "HKEYS h", "HVALS h", "HGETALL h", "x3 HKEYS h",
    "MULTI; HLEN h; HSETNX h a1 1; HGETALL h; EXEC",
    "HMGET h *15000 a#; HMGET h *200000 a#",
    "HRANDFIELD h 14000; HRANDFIELD h -14000 WITHVALUES",
    "HRANDFIELD h 250000; ! HRANDFIELD h -1000000000",
    "HSCAN h 0 COUNT 1000000; HSCAN h 0 COUNT 1000000 MATCH *?*?*?*x",
    "x1000 HGET h a#; x1000 HEXISTS h a#; x1000 HSTRLEN h a#",
    "MULTI; x1000 HINCRBY h a# 1; x100 HINCRBYFLOAT h b# 1e4000; EXEC",
    "HDEL h *40000 a#; HSET h *40000 a# 1",
    "MEMORY USAGE h SAMPLES 0; OBJECT ENCODING h; RENAME h t; RENAME t h",
    "COPY h t REPLACE",
    "HEXPIRE h 999 FIELDS 40000 *40000 a#; HPERSIST h FIELDS 9000 *9000 a#",
    "HTTL h FIELDS 8000 *8000 a#; HPTTL h FIELDS 40000 *40000 a#",
    "HEXPIRETIME h FIELDS 8000 *8000 a#; HPEXPIRETIME h FIELDS 8000 *8000 a#",
    "HEXPIREAT h 9999999999 FIELDS 250 *250 a#; HPEXPIREAT h 1 FIELDS 250 *250 a#",
    "HGETEX h EX 999 FIELDS 9000 *9000 a#; HGETDEL h FIELDS 9000 *9000 a#",
    "HSETEX h EX 999 FIELDS 40000 *40000 a# 1; HPEXPIRE h 1 FIELDS 40000 *40000 a#",
    "HLEN h; HRANDFIELD h -14000; HSET h a1 1",
    "DEL h t",

    "DEL h; HSET h f $99; DUMP h", "RESTORE h 0 @ REPLACE",
    "DEL h; HSET h $0 1; HSETNX h $1 1", "HMSET h f $0; HSET h g $0",
    "HGET h $1; HEXISTS h $1; HSTRLEN h $1; HMGET h $1; HGET h f",
    "HINCRBY h $1 1; HINCRBYFLOAT h $1 1",
    "HKEYS h; HVALS h; ^ HGETALL h; HRANDFIELD h; ! HRANDFIELD h -1000",
    "! HMGET h *2000 f; HSCAN h 0 MATCH x*",
    "HDEL h $1; HSET h $1 1",
    "DEL h", NULL};

static const char *const cases_of_lists[] = {
    "DEL l; RPUSH l *130000 #; LPUSH l *100000 a",
    "LPUSHX l *5000 a; RPUSHX l *5000 a",
    "DUMP l", "RESTORE t 0 @ REPLACE",
    "? LRANGE l 0 -1", "? LPOS l x; ? LPOS l a COUNT 0 RANK -1",
    "x6 RPUSH l *125000 b",
    "LRANGE l 0 -1; LPOS l x; LRANGE l -200000 -1",
    "LINSERT l BEFORE none x; LREM l 0 x",
    "MULTI; x5000 LINSERT l AFTER a y; EXEC; LREM l 5000 y",
    "x1000 LINDEX l #0; x1000 LSET l # a; LLEN l",
    "MULTI; x1000 LMOVE l l LEFT RIGHT; x1000 RPOPLPUSH l l; EXEC",
    "LPOP l 50000; RPOP l 50000; RPUSH l *100000 b",
    "LMPOP 16384 *16383 no# | l LEFT COUNT 50000; RPUSH l *50000 b",
    "BLMPOP 1 16384 *16383 no# | l LEFT COUNT 50000; RPUSH l *50000 b",
    "BLPOP *16383 no# | l 1; BRPOP *16384 no# | 0.001",
    "x50 BLMOVE l l LEFT RIGHT 1; x50 BRPOPLPUSH l l 1",
    "LREM l 100000 b; LTRIM l 100000 -1",
    "LTRIM l 0 99999",
    "DEL l t",

    "DEL l; RPUSH l $0; LPUSH l $1",
    "LRANGE l 0 1; LINDEX l 1; LPOS l $0 COUNT 0; LSET l 0 $1",
    "LINSERT l AFTER $0 x; LINSERT l BEFORE x $2; LREM l 0 $2",
    "LMOVE l l LEFT RIGHT; RPOPLPUSH l l; LPOP l; LPUSHX l $1",
    "DEL l", NULL};

static const char *const cases_of_sets[] = {
    "DEL s; SADD s *125000 #; SADD s *125000 a#; SADD r *14000 #0",
    "SMEMBERS s", "DUMP s", "RESTORE t 0 @ REPLACE",
    "SMISMEMBER s *15000 #; SMISMEMBER s *200000 #",
    "SRANDMEMBER s 14000; SRANDMEMBER s -14000; ! SRANDMEMBER s -1000000000",
    "SSCAN s 0 COUNT 1000000",
    "SINTER s r; SINTERCARD 2 s r; SDIFF r s; SUNION r r r r",
    "? SINTER s s", "? SDIFF s r", "? SUNION s r",
    "? SINTER *16384 r; ? SINTERCARD 16384 *16384 r",
    "? SUNION *16384 r; ? SDIFF *16384 r",
    "SUNIONSTORE t s r", "SINTERSTORE t s r; SDIFFSTORE t r s",
    "? ZUNION 1 r WITHSCORES; ZINTERCARD 2 r s",
    "x1000 SISMEMBER s #; SCARD s; x1000 SMOVE s s #",
    "SREM s *50000 #; SADD s *50000 #",
    "SPOP s 50000",
    "PEXPIRE s 1; UNLINK r t",

    "DEL S; SADD S $0; SADD S $1",
    "SMEMBERS S; SISMEMBER S $1; SMISMEMBER S $1; SRANDMEMBER S 2",
    "SINTER S S; SUNION S S; SDIFF S S; SINTERCARD 2 S S; SSCAN S 0",
    "? SINTER *16384 S",
    "SUNIONSTORE t S S; SPOP t; SPOP t 2",
    "SMOVE S t $1; SMOVE t S $1; SREM S $2",
    "DEL S t", NULL};

static const char *const cases_of_sorted_sets[] = {
    "DEL z; ZADD z *130000 #.1 #; ZADD y *10000 0 #",
    "DUMP z", "RESTORE t 0 @ REPLACE",
    "ZRANGE z 0 -1; ZREVRANGE z 0 -1",
    "? ZRANGE z 0 10000 WITHSCORES; ? ZRANGE z 0 -1 WITHSCORES",
    "ZRANGEBYSCORE z -inf +inf; ZREVRANGEBYSCORE z +inf -inf LIMIT 120000 10",
    "ZRANGEBYLEX y - +; ZREVRANGEBYLEX y + -; ZLEXCOUNT y - +",
    "ZMSCORE z *5000 #; ? ZMSCORE z *16000 #",
    "ZRANDMEMBER z 14000; ZRANDMEMBER z -5000 WITHSCORES",
    "ZSCAN z 0 COUNT 1000000",
    "x1000 ZRANK z #; x1000 ZREVRANK z #; x1000 ZSCORE z #; ZCARD z",
    "x1000 ZCOUNT z # +inf; MULTI; x1000 ZINCRBY z 1e300 #; EXEC",
    "ZUNION 1 y WITHSCORES; ZINTER 1 y; ZDIFF 2 y z; ZINTERCARD 2 y z",
    "? ZUNION 2 z y; ? ZINTER 2 z z; ? ZDIFF 2 z y",
    "? ZUNION 16000 *16000 y; ? ZINTER 16000 *16000 y",
    "? ZDIFF 16000 *16000 y; ? ZINTERCARD 16000 *16000 y",
    "ZUNIONSTORE t 2 z y WEIGHTS -1 2",
    "ZINTERSTORE t 2 z y; ZDIFFSTORE t 2 y z; ZRANGESTORE t z 0 30000",
    "ZPOPMIN z 20000; ZPOPMAX z 20000; ZADD z *20000 # #",
    "ZMPOP 16384 *16383 no# | z MIN COUNT 20000; ZADD z *20000 # #",
    "BZMPOP 1 16384 *16383 no# | z MIN COUNT 20000; ZADD z *20000 # #",
    "BZPOPMIN *16383 no# | z 1; BZPOPMAX *16383 no# | z 1",
    "ZREM z *20000 #; ZADD z *20000 # #",
    "ZREMRANGEBYRANK z 0 29999; ZREMRANGEBYSCORE z 0 80000",
    "ZREMRANGEBYLEX y - (9",
    "DEL z y t",

    "DEL z; ZADD z 0 $99; DUMP z", "RESTORE z 0 @ REPLACE",
    "DEL z; ZADD z 0 $0; ZADD z 0 $1",
    "ZRANGE z 0 -1; ZRANK z $1; ZREVRANK z $1; ZSCORE z $1; ZMSCORE z $1",
    "ZRANGEBYLEX z [$1 +; ZLEXCOUNT z [$1 +; ZRANDMEMBER z 2; ZSCAN z 0",
    "ZINCRBY z 1 $1; ZINCRBY z -1 $1",
    "? ZUNION 2 z z; ? ZINTER 2 z z; ZDIFF 2 z z",
    "ZUNIONSTORE t 1 z; ZPOPMAX t; ZREM t $1",
    "ZREMRANGEBYLEX z [$0 +",
    "DEL z t", NULL};

/* The ids of x are 1-0, 2-0 and so on. */
static const char *const cases_of_sort_geo_hll[] = {
    "DEL l; RPUSH l *50000 #.1; LTRIM l 0 49999", "SORT l DESC LIMIT 0 9",
    "SORT l ALPHA BY no* GET # STORE t; SORT_RO l BY no LIMIT 0 999 *99 GET no*",
    "DEL g; GEOADD g *30000 1.# 2.# #", "GEOPOS g *7000 #; GEOHASH g *7000 #",
    "x1000 GEODIST g 1 #; GEORADIUS g 1 2 900 km ASC WITHCOORD WITHDIST",
    "GEORADIUS_RO g 1 2 900 km; GEORADIUSBYMEMBER g 1 900 km STOREDIST t",
    "GEORADIUSBYMEMBER_RO g 1 9 km; GEOSEARCH g FROMMEMBER 1 BYBOX 90 90 km",
    "GEOSEARCHSTORE t g FROMMEMBER 1 BYRADIUS 900 km",
    "DEL h t; PFADD h *100000 #", "PFCOUNT *1000 h; PFCOUNT *3000 h",
    "PFMERGE t *3000 h",
    "DEL l g h t", NULL};

static const char *const cases_of_streams[] = {
    "DEL x; x80000 XADD x # f v", "? DUMP x",
    "? XRANGE x - +; ? XREVRANGE x + -; XRANGE x - + COUNT 20000",
    "? XREAD STREAMS x 0; ? XREAD STREAMS *16384 x | *16384 0",
    "XGROUP CREATE x g 0; XREADGROUP GROUP g c STREAMS x >; XGROUP DESTROY x g",
    "XGROUP DESTROY x G; XGROUP CREATE x G 0; XREADGROUP GROUP G c STREAMS x >",
    "XREADGROUP GROUP G c STREAMS x 0",
    "XPENDING x G; ? XPENDING x G - + 50000; ? XPENDING x G - + 50000 c",
    "? XPENDING x G IDLE 100000000 - + 1",
    "XCLAIM x G d 0 *30000 #", "XAUTOCLAIM x G c 0 0 COUNT 30000",
    "MULTI; x10000 XGROUP CREATECONSUMER x G c#; EXEC",
    "? XINFO CONSUMERS x G; XINFO GROUPS x; XINFO STREAM x; XPENDING x G",
    "? XINFO STREAM x FULL COUNT 0",
    "XLEN x; XSETID x 1000000; XGROUP SETID x G 0",
    "XACK x G *20000 #; XDEL x *20000 #",
    "XACKDEL x G ACKED IDS 9999 *9999 3#", "XDELEX x DELREF IDS 9999 *9999 4#",
    "XGROUP DELCONSUMER x G c",
    "XTRIM x MINID 50000; XGROUP DESTROY x G",
    "XGROUP DESTROY x g; XGROUP CREATE x g 0; "
        "XREADGROUP GROUP g c COUNT 3000 STREAMS x >",
    "DUMP x", "RESTORE t 0 @ REPLACE",
    "XADD x MAXLEN 1 * *130000 f v; ? XRANGE x - +",
    "DEL x t",

    "DEL x; XADD x * $99 v; XADD x * f $99; XRANGE x - + COUNT 2",
    "XGROUP CREATE x g 0; XREADGROUP GROUP g c COUNT 2 STREAMS x >; "
        "XAUTOCLAIM x g d 0 0; XACK x $0 1; XGROUP DESTROY x g",
    "DEL x", NULL};

/* A tab is a space in a word. On a busy machine, any script may be too slow. */
static const char *const cases_of_scripts[] = {
    "? EVAL while(1)do\tend 0",
    "? EVAL ('a'):rep(1e5):find('.-.-.-b') 0",
    "? EVAL local\tt={}for\ti=1,1e9\tdo\tt[i]={i}end 0",
    "? EVAL for\ti=1,1e9\tdo\tredis.call('zadd','t',i,i)end 0",
    "? EVAL cjson.decode(cjson.encode(ARGV[1])) 0 $0",
    "DEL t; ? EVAL redis.call('zadd','t',0,ARGV[1]) 0 $99",
    "DEL t", NULL};

/* With the most arguments that a request can have. */
static const char *const cases_of_arguments[] = {
    "HSET h *524287 f #", "HDEL h *1048574 #", "ZMSCORE z *1048574 #",
    "? RPUSH l *1048574 a", "XADD x * *524286 f v; DEL x", NULL};

/* Each exceeds GROWTH_MAX; r is a set of 4,000 members. */
static const char *const cases_of_growth[] = {
    "x40 HSET t# *4000 # v", "x300 RPUSH t# *4000 #", "x40 SADD t# *4000 #",
    "x40 ZADD t# *4000 1 #", "x100 XADD t# * *16000 f v", "x40 COPY r t#",
    "x40 SUNIONSTORE t# r", "x40 ZUNIONSTORE t# 1 r", NULL};
/* clang-format on */

#endif
