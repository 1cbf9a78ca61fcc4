#include "node/command/absent.h"

#include "util/err.h"

static const char names[] =
    "acl|genpass acl|load acl|log acl|save asking bgrewriteaof bgsave blmove "
    "blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin client|caching "
    "client|getredir client|pause client|reply client|trackinginfo "
    "client|unblock client|unpause cluster|addslots cluster|addslotsrange "
    "cluster|bumpepoch cluster|count-failure-reports cluster|delslots "
    "cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget "
    "cluster|getkeysinslot cluster|links cluster|meet cluster|replicas "
    "cluster|replicate cluster|reset cluster|saveconfig "
    "cluster|set-config-epoch cluster|setslot cluster|slaves "
    "command|getkeysandflags debug eval eval_ro evalsha evalsha_ro failover "
    "fcall fcall_ro function function|delete function|dump function|flush "
    "function|help function|kill function|list function|load function|restore "
    "function|stats geoadd geodist geohash geopos georadius georadius_ro "
    "georadiusbymember georadiusbymember_ro geosearch geosearchstore hdel "
    "hexists hget hgetall hincrby hincrbyfloat hkeys hlen hmget hmset "
    "hrandfield hscan hset hsetnx hstrlen hvals latency|doctor latency|graph "
    "latency|histogram lindex linsert llen lmove lmpop lolwut lpop lpos lpush "
    "lpushx lrange lrem lset ltrim memory|doctor memory|help "
    "memory|malloc-stats memory|purge memory|stats migrate module module|help "
    "module|list module|load module|loadex module|unload monitor object "
    "object|encoding object|freq object|help object|idletime object|refcount "
    "pfadd pfcount pfdebug pfmerge pfselftest psync publish pubsub "
    "pubsub|channels pubsub|help pubsub|numpat pubsub|numsub "
    "pubsub|shardchannels pubsub|shardnumsub replconf replicaof rpop rpoplpush "
    "rpush rpushx sadd scard script script|debug script|exists script|flush "
    "script|help script|kill script|load sdiff sdiffstore sinter sintercard "
    "sinterstore sismember slaveof smembers smismember smove sort sort_ro spop "
    "spublish srandmember srem sscan ssubscribe sunion sunionstore "
    "sunsubscribe sync xack xadd xautoclaim xclaim xdel xgroup xgroup|create "
    "xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|help "
    "xgroup|setid xinfo xinfo|consumers xinfo|groups xinfo|help xinfo|stream "
    "xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim zadd zcard "
    "zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount "
    "zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex "
    "zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank "
    "zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan "
    "zscore zunion zunionstore ";

bool absent_is_first(struct absent_seen *seen, uint32_t argc,
                     const struct bytes *argv, char name[COMMAND_FULL_NAME_MAX])
{
    const struct command *c = command_find(argv[0]);
    char word[COMMAND_NAME_MAX];
    size_t n = command_name_lower(
        err_escape(word, sizeof word, argv[0].data, argv[0].size), name);

    if (c != NULL) {
        if (argc < 2 || c->subcommands == NULL ||
            command_subcommand_find(c, argv[1]) != NULL) {
            return false;
        }
        name[n] = '|';
        (void)command_name_lower(
            err_escape(word, sizeof word, argv[1].data, argv[1].size),
            name + n + 1);
    }
    for (char *at = name; (at = strpbrk(at, " \"=")) != NULL;) {
        *at = '?';
    }
    for (unsigned i = 0; i < seen->n; i++) {
        if (strcmp(seen->names[i], name) == 0) {
            return false;
        }
    }
    if (seen->n == ABSENT_SEEN_MAX ||
        (c != NULL && !absent_has(bytes_of(name)))) {
        return false;
    }
    memcpy(seen->names[seen->n++], name, strlen(name) + 1);
    return true;
}

bool absent_has(struct bytes name)
{
    return command_is_among(name, names);
}

const char *absent_reason(struct bytes name)
{
    if (command_is_among(name, "fcall fcall_ro function ")) {
        return "functions are not supported; use EVAL";
    }
    if (command_is(name, "MODULE")) {
        return "modules are not supported";
    }
    return NULL;
}
