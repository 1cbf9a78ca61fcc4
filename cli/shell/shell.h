/* The interactive shell.
 *
 * A line is a Redis command, sent to the leader, or a verb of concordctl.
 * meaning.h decides which. Verbs use the database and the login of the shell.
 * Commands are retried as client.h says, except after MULTI and WATCH: their
 * state belongs to one connection.
 *
 * A transaction runs completely or not at all. If its connection is lost, or
 * one of its lines cannot be queued, it is aborted: commands are refused until
 * EXEC or DISCARD, so that its remaining lines do not run one by one. At EXEC,
 * one without WATCH is discarded and sent again with a token, if it can take
 * one. */
#ifndef CLI_SHELL_SHELL_H
#define CLI_SHELL_SHELL_H

#include "cli/cluster/client.h"
#include "cli/shell/queue.h"
#include "cli/verb/words.h"
#include "cli/verb/verb.h"

enum {
    SHELL_PROMPT_MAX = 128,
    SHELL_LOOK_MS = 500,  /* limit for finding the leader before each line */
    SHELL_IDLE_MS = 1000, /* then check the connection before a command */
    SHELL_SLOW_MS = 500   /* show the duration of slower commands */
};

struct shell {
    const struct invocation *in; /* of the verb shell */
    struct client client;
    bool multi;    /* between MULTI and EXEC */
    bool watching; /* after WATCH */
    bool aborted;  /* the transaction of multi or watching */
    struct shell_queue queue;
    uint64_t db_after_exec;
    int64_t called_ms; /* the end of the last command */
    bool quit;
    int code; /* exit code of the last failure */
};

void shell_init(struct shell *p, const struct invocation *in);
void shell_close(struct shell *p);

/* Find the leader, and write the prompt to out, of SHELL_PROMPT_MAX bytes:
 * "leader 2> ", "node 1, leader 2 [db 3] (multi)> " or "no leader> ". Returns
 * out. */
char *shell_prompt(struct shell *p, char *out);

/* Run one line. Returns an exit code. */
int shell_run(struct shell *p, const char *line);

/* Read and run lines from the terminal until the session ends. Returns an exit
 * code. */
int shell_edit(struct shell *p);

#endif
