/* Line editing, history and completion on a terminal, using libedit.
 *
 * The history is concordkv/history in $XDG_STATE_HOME or ~/.local/state,
 * readable by this user only. Lines that begin with a space or have a password
 * are not saved. */
#include <errno.h>
#include <histedit.h>
#include <langinfo.h>
#include <locale.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/output/clock.h"
#include "cli/shell/shell.h"
#include "cli/shell/complete.h"
#include "cli/shell/keyboard.h"
#include "util/password.h"

enum { HISTORY_LINES = 1000, HISTORY_PATH_MAX = 1024 };

struct editor {
    EditLine *edit;
    History *history;
    const struct verb_table *table;
    char history_path[HISTORY_PATH_MAX]; /* empty: not saved */
    char prompt[SHELL_PROMPT_MAX];
};

static char *get_prompt(EditLine *edit)
{
    struct editor *e = NULL;
    (void)el_get(edit, EL_CLIENTDATA, &e);
    return e->prompt;
}

/* ---- completion -----------------------------------------------------------*/

static int screen_width(void)
{
    struct winsize size;
    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0
               ? size.ws_col
               : 80;
}

/* List all candidates in columns. */
static void list_candidates(const struct completion *c)
{
    size_t widest = 0;
    for (size_t i = 0; i < c->n_items; i++) {
        size_t size = strlen(c->items[i].word);
        widest = size > widest ? size : widest;
    }
    size_t columns = (size_t)screen_width() / (widest + 2);
    columns = columns == 0 ? 1 : columns;
    size_t rows = (c->n_items + columns - 1) / columns;
    putchar('\n');
    for (size_t row = 0; row < rows; row++) {
        for (size_t i = row; i < c->n_items; i += rows) {
            bool last = i + rows >= c->n_items;
            printf("%-*s", last ? 0 : (int)(widest + 2), c->items[i].word);
        }
        putchar('\n');
    }
    fflush(stdout);
}

/* The number of bytes that all candidates begin with. */
static size_t common_size(const struct completion *c)
{
    size_t size = strlen(c->items[0].word);
    for (size_t i = 1; i < c->n_items; i++) {
        size_t n = 0;
        while (n < size && c->items[i].word[n] == c->items[0].word[n]) {
            n++;
        }
        size = n;
    }
    return size;
}

static unsigned char on_tab(EditLine *edit, int key)
{
    static struct completion c; /* large */
    char line[4096];
    struct editor *e = NULL;
    const LineInfo *info = el_line(edit);
    size_t size = (size_t)(info->cursor - info->buffer);
    (void)key;
    if (size >= sizeof(line)) {
        return CC_ERROR;
    }
    memcpy(line, info->buffer, size);
    line[size] = '\0';
    (void)el_get(edit, EL_CLIENTDATA, &e);
    complete_line(&c, e->table, line);
    if (c.n_items == 0) {
        return CC_ERROR;
    }
    size_t common = common_size(&c);
    size_t typed = strlen(c.typed);
    if (common > typed) {
        c.items[0].word[common] = '\0';
        if (el_insertstr(edit, c.items[0].word + typed) != 0) {
            return CC_ERROR;
        }
    } else if (c.n_items > 1) {
        list_candidates(&c);
        return CC_REDISPLAY;
    }
    if (c.n_items == 1 && el_insertstr(edit, " ") != 0) {
        return CC_ERROR;
    }
    return CC_REFRESH;
}

/* ---- history --------------------------------------------------------------*/

/* Create the directory of the history. On failure it is not saved. */
static void find_history(struct editor *e)
{
    char dir[HISTORY_PATH_MAX - 16];
    const char *state = getenv("XDG_STATE_HOME");
    const char *home = getenv("HOME");
    int n = -1;
    if (state != NULL && state[0] == '/') {
        n = snprintf(dir, sizeof(dir), "%s/concordkv", state);
    } else if (home != NULL && home[0] == '/') {
        n = snprintf(dir, sizeof(dir), "%s/.local/state/concordkv", home);
    }
    if (n < 0 || (size_t)n >= sizeof(dir)) {
        return;
    }
    for (char *at = dir + 1;; at++) {
        char c = *at;
        if (c == '/' || c == '\0') {
            *at = '\0';
            if (mkdir(dir, 0700) != 0 && errno != EEXIST) {
                return;
            }
            *at = c;
        }
        if (c == '\0') {
            break;
        }
    }
    snprintf(e->history_path, sizeof(e->history_path), "%s/history", dir);
}

/* Quotes count as spaces, so that a line with a stray one is checked too. */
static bool is_saved(const char *line)
{
    struct words w;
    size_t offset;
    char *plain = strdup(line);
    for (char *at = plain; at != NULL && (at = strpbrk(at, "\"'")) != NULL;) {
        *at = ' ';
    }
    bool is_split = plain != NULL && words_split(&w, plain, NULL) == 0;
    bool is_public = is_split && !password_is_among(w.words, w.n_words) &&
                     err_find_password(line, strlen(line), &offset) == 0;
    if (is_split) {
        words_close(&w);
    }
    free(plain);
    return is_public && line[0] != ' ' && line[0] != '\n';
}

static void save_line(struct editor *e, const char *line)
{
    HistEvent event;
    if (!is_saved(line)) {
        return;
    }
    (void)history(e->history, &event, H_ENTER, line);
    if (e->history_path[0] != '\0') {
        mode_t before = umask(077);
        (void)history(e->history, &event, H_SAVE, e->history_path);
        (void)umask(before);
    }
}

/* ---- the loop -------------------------------------------------------------*/

/* Without a UTF-8 locale libedit treats each byte as a character. */
static void set_locale(void)
{
    if (setlocale(LC_CTYPE, "") == NULL ||
        strcmp(nl_langinfo(CODESET), "UTF-8") != 0) {
        (void)setlocale(LC_CTYPE, "C.UTF-8");
    }
}

static int open_editor(struct editor *e)
{
    HistEvent event;
    memset(e, 0, sizeof(*e));
    set_locale();
    e->edit = el_init("concordctl", stdin, stdout, stderr);
    e->history = history_init();
    if (e->edit == NULL || e->history == NULL) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "cannot initialize the terminal; check TERM");
    }
    find_history(e);
    (void)history(e->history, &event, H_SETSIZE, HISTORY_LINES);
    (void)history(e->history, &event, H_SETUNIQUE, 1);
    if (e->history_path[0] != '\0') {
        (void)history(e->history, &event, H_LOAD, e->history_path);
    }
    (void)el_set(e->edit, EL_CLIENTDATA, e);
    (void)el_set(e->edit, EL_PROMPT, get_prompt);
    (void)el_set(e->edit, EL_EDITOR, "emacs");
    (void)el_set(e->edit, EL_SIGNAL, 1);
    (void)el_set(e->edit, EL_HIST, history, e->history);
    /* The narrow variant copies its strings and never frees them. */
    (void)el_wset(e->edit, EL_ADDFN, L"complete", L"complete the word", on_tab);
    (void)el_set(e->edit, EL_BIND, "^I", "complete", NULL);
    (void)el_set(e->edit, EL_BIND, "^R", "em-inc-search-prev", NULL);
    (void)el_source(e->edit, NULL); /* ~/.editrc */
    keyboard_attach(e->edit);
    return EXIT_CODE_OK;
}

static void close_editor(struct editor *e)
{
    if (e->edit != NULL) {
        el_end(e->edit);
    }
    if (e->history != NULL) {
        history_end(e->history);
    }
}

int shell_edit(struct shell *p)
{
    static struct editor e; /* large */
    int code = open_editor(&e);
    e.table = &p->in->table;
    puts("concordctl " CONCORDKV_VERSION "; type help, or Ctrl-D to exit");
    while (code == EXIT_CODE_OK && !p->quit) {
        int n = 0;
        /* Before the prompt is shown, so that the terminal does not echo a key
         * that follows it at once. */
        (void)el_set(e.edit, EL_PREP_TERM, 1);
        shell_prompt(p, e.prompt);
        const char *line = keyboard_read_line(e.edit, &n);
        int number = clock_take_interrupt();
        if (number == SIGTERM) {
            code = EXIT_CODE_INTERRUPTED;
        } else if (line == NULL && (number != 0 || (n < 0 && errno == EINTR))) {
            putchar('\n'); /* Ctrl-C drops the line */
        } else if (line == NULL || n <= 0) {
            putchar('\n');
            break;
        } else if (keyboard_is_damaged(line)) {
            (void)verb_fail(
                EXIT_CODE_USAGE,
                "the line is not UTF-8; write such a byte as \"\\xe9\"");
        } else {
            save_line(&e, line);
            (void)shell_run(p, line);
            (void)clock_take_interrupt();
        }
    }
    close_editor(&e);
    return code;
}
