/* Recognizes what a path given to concordctl holds; see source_kind.h. */
#include "cli/verb/source_kind.h"

#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/verb/verb.h"
#include "util/file.h"

struct signature {
    const char *pattern; /* of fnmatch */
    unsigned kind;
};

static const struct signature entries[] = {{"identity", SOURCE_NODE},
                                           {"history-*", SOURCE_BACKUP},
                                           {"chain-*", SOURCE_BACKUP},
                                           {"unfinished", SOURCE_BACKUP},
                                           {"MANIFEST", SOURCE_CHAIN},
                                           {"*.seg", SOURCE_LOG},
                                           {"END*", SOURCE_LOG},
                                           {"*.manifest", SOURCE_KEYS},
                                           {"*.rdb", SOURCE_REDIS_DIR},
                                           {"appendonly*", SOURCE_REDIS_DIR},
                                           {NULL, 0}};

/* In these first bytes of files, a dot stands for NUL. */
static const struct signature heads[] = {
    {"CKVSEG\r\n*", SOURCE_LOG},
    {"[Z-\\\\]\\*M\x18*", SOURCE_LOG_FILE},
    {"P\\*M\x18????CKVsnapH*", SOURCE_SNAPSHOT},
    {"CKVHARD\n*", SOURCE_HARDSTATE},
    {"REDIS[0-9]*", SOURCE_KEYS},
    {"VALKEY[0-9]*", SOURCE_KEYS},
    {"\\*[1-9]*\r\n$*", SOURCE_KEYS},
    {NULL, 0}};

static const struct signature file_names[] = {
    {"*.[ct]sv", SOURCE_KEYS},   {"*.json", SOURCE_KEYS},
    {"*.jsonl", SOURCE_KEYS},    {"*.aof", SOURCE_KEYS},
    {"*.manifest", SOURCE_KEYS}, {NULL, 0}};

static unsigned match_signatures(const struct signature *signatures,
                                 const char *text)
{
    unsigned kinds = 0;
    for (; signatures->pattern != NULL; signatures++) {
        kinds |=
            fnmatch(signatures->pattern, text, 0) == 0 ? signatures->kind : 0;
    }
    return kinds;
}

/* file_list_cb */
static int take_entry(void *ctx, const char *name)
{
    *(unsigned *)ctx |= match_signatures(entries, name);
    return 0;
}

static unsigned kinds_of_directory(const char *path)
{
    char manifest[FILE_PATH_MAX];
    struct stat st;
    unsigned kinds = 0;
    if (file_list(path, take_entry, &kinds) != 0) {
        return 0;
    }
    /* A backup directory has a folder of this name; see backup/layout.h. */
    if (file_path(manifest, path, "MANIFEST") == 0 &&
        stat(manifest, &st) == 0 && S_ISDIR(st.st_mode)) {
        return (kinds & ~(unsigned)SOURCE_CHAIN) | SOURCE_BACKUP;
    }
    return kinds;
}

static unsigned kind_of_file(const char *path)
{
    char head[17] = "";
    FILE *f = fopen(path, "re");
    if (f == NULL) {
        return SOURCE_FILE;
    }
    for (size_t n = fread(head, 1, sizeof head - 1, f); n-- > 0;) {
        if (head[n] == '\0') {
            head[n] = '.';
        }
    }
    (void)fclose(f);
    unsigned kind = match_signatures(heads, head);
    kind = kind != 0 ? kind : match_signatures(file_names, path);
    return kind != 0 ? kind : SOURCE_FILE;
}

bool source_kind_is_remote(const char *path)
{
    return path[strcspn(path, ":/")] == ':';
}

/* DIR/log and DIR/chain-0001 mean those folders of the newest history. */
static unsigned kind_of_absent(const char *path)
{
    static const struct signature parts[] = {
        {"log", SOURCE_LOG}, {"chain-*", SOURCE_CHAIN}, {NULL, 0}};
    char copy[FILE_PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path);
    unsigned kind = match_signatures(parts, basename(copy));
    return kind != 0 && (kinds_of_directory(dirname(copy)) & SOURCE_BACKUP) != 0
               ? kind
               : SOURCE_MISSING;
}

unsigned source_kind_of(const char *path)
{
    struct stat st;
    if (source_kind_is_remote(path)) {
        return SOURCE_REMOTE;
    }
    if (stat(path, &st) != 0) {
        return errno == ENOENT ? kind_of_absent(path) : 0;
    }
    return S_ISDIR(st.st_mode)   ? kinds_of_directory(path)
           : S_ISREG(st.st_mode) ? kind_of_file(path)
                                 : SOURCE_FILE;
}

/* In the order of the bits. */
static const char *const explanations[] = {
    "is the data directory of a node; use 'concordctl restore' or 'concordctl "
    "verify'",
    "is a backup; use 'concordctl restore' or 'concordctl verify'",
    "is a chain of snapshots; use 'concordctl restore' or 'concordctl inspect "
    "snapshot'",
    "is only a log, without a MANIFEST; use 'concordctl inspect log', or name "
    "the whole backup or "
    "data directory",
    "is one file of the log of a backup; name the directory of the backup",
    "is one snapshot file; use 'concordctl inspect snapshot', or give its "
    "directory to 'concordctl restore'",
    "is the term and vote of a node; use 'concordctl inspect hardstate'",
    "is an export or data of Redis; use 'concordctl import'",
    "is a directory with data of Redis; give its appendonlydir, AOF or RDB "
    "file to 'concordctl import'",
    "names a remote; use 'concordctl restore', download it with 'rclone "
    "copy', or begin a local path with ./",
    "is a file, not a directory; unpack an archive first, or use 'concordctl "
    "import' for a file of keys",
    "does not exist"};

int source_kind_check(const char *path, unsigned accepted,
                      struct err_info *info)
{
    struct stat st;
    unsigned kinds = source_kind_of(path);
    bool exists = stat(path, &st) == 0;
    if (exists && (kinds & accepted) == SOURCE_REMOTE) {
        verb_fail(0, "reading the remote; for the local folder, write ./%s",
                  path);
    }
    if (kinds == 0 || (kinds & accepted) != 0) {
        return 0;
    }
    return err_set(info, exists && !S_ISDIR(st.st_mode) ? ERR_IO : ERR_NOTFOUND,
                   "%.300s %s", path, explanations[__builtin_ctz(kinds)]);
}

int source_kind_check_target(const char *path, struct err_info *info)
{
    return !source_kind_is_remote(path)
               ? 0
               : err_set(
                     info, ERR_INVALID,
                     "%.300s names a remote, which only 'backup DIR --copy-to "
                     "REMOTE' writes to; begin a local path with ./",
                     path);
}
