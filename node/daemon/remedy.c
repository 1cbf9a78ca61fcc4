/* Adds advice to the error message of a failed start. */
#include "node/daemon/remedy.h"

#include <stdlib.h>
#include <string.h>

#include "node/wire/cluster.h"
#include "node/wire/members_file.h"

/* Whether no other voter can have the data. */
static bool is_alone(const struct config *c)
{
    struct raft_configuration conf;
    unsigned n_voters = 0;
    uint64_t index;
    bool is_voter = false;

    if (last_members_load(c->data_dir, &index, &conf) != 0) {
        return c->n_initial <= 1 && c->n_contacts == 0;
    }
    for (unsigned i = 0; i < conf.n; i++) {
        if (conf.servers[i].role == RAFT_VOTER) {
            n_voters++;
            is_voter |= c->id == 0 ? conf.n == 1
                                   : member_number(conf.servers[i].id) == c->id;
        }
    }
    raft_configuration_close(&conf);
    return n_voters == 1 && is_voter;
}

/* Append a space and a word as a shell reads it; return the new end. */
static char *add_word(char *end, const char *word)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyz0123456789"
                                "ABCDEFGHIJKLMNOPQRSTUVWXYZ_-+./:,@";

    if (word[strspn(word, plain)] == '\0') {
        return stpcpy(stpcpy(end, " "), word);
    }
    end = stpcpy(end, " '");
    for (; *word != '\0'; word++) {
        end = stpcpy(end, *word == '\'' ? "'\\''" : (char[]){*word, '\0'});
    }
    return stpcpy(end, "'");
}

/* Append the command `concordctl salvage`, which recovers the data before the
 * damage. It gets the name of the cluster, because the file `identity`, which
 * stores that name, may be unreadable. */
static void add_salvage(const struct config *c, char *end)
{
    char dir[FILE_PATH_MAX];

    end = stpcpy(end, "run: concordctl salvage");
    if (strcmp(c->cluster_name, CLUSTER_NAME_DEFAULT) != 0) {
        end = add_word(stpcpy(end, " --cluster-name"), c->cluster_name);
    }
    (void)add_word(end, realpath(c->data_dir, dir) != NULL ? dir : c->data_dir);
}

void remedy_find(const struct config *config, const struct err_info *failure,
                 char out[REMEDY_MAX])
{
    bool names_file = strstr(failure->message, config->data_dir) != NULL;

    out[0] = '\0';
    if (failure->code == ERR_READONLY) {
        (void)stpcpy(out,
                     "; the node stores every write, so give it a "
                     "writable volume, or a tmpfs if the data may be lost");
    } else if (failure->code == ERR_BUSY && names_file) {
        add_salvage(config, stpcpy(out, "; to finish that, with any further "
                                        "directories of the first call, "));
    } else if ((failure->code == ERR_CORRUPT ||
                (failure->code == ERR_IO && names_file)) &&
               is_alone(config)) {
        add_salvage(config,
                    stpcpy(out, ". If an archive was unpacked over newer "
                                "files, unpack it into an empty directory. "
                                "Otherwise, to keep the writes before the "
                                "damage, "));
    }
}
