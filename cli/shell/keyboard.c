#include "cli/shell/keyboard.h"

#include <errno.h>
#include <fnmatch.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <wchar.h>

#include "cli/output/clock.h"

enum { ESC = 0x1b, CTRL_V = 0x16, FIRST_KEY = 0x80, SEQUENCE_MAX = 16 };

/* The escape sequences of the usual terminals, without ESC. libedit gets row i
 * as the one control character FIRST_KEY + i, because it would insert the rest
 * of a sequence that it does not know, or that ends a search. */
static const struct {
    const char *pattern; /* of fnmatch */
    const wchar_t *command;
} keys[] = {{"[[O]A", L"ed-prev-history"},
            {"[[O]B", L"ed-next-history"},
            {"[[O]C", L"ed-next-char"},
            {"[[O]D", L"ed-prev-char"},
            {"@([[]?(1;)[35]C|Oc)", L"em-next-word"},
            {"@([[]?(1;)[35]D|Od)", L"ed-prev-word"},
            {"@([[O]H|[[][17]~)", L"ed-move-to-beg"},
            {"@([[O]F|[[][48]~)", L"ed-move-to-end"},
            {"[[]3~", L"ed-delete-next-char"},
            {"[[]3;5~", L"em-delete-next-word"}};

/* A byte that must be read again, because it ended an incomplete UTF-8 or
 * escape sequence and belongs to the next character; EOF: none. */
static int unread = EOF;
static bool has_replaced;
static volatile sig_atomic_t was_resized, was_continued;
/* The caller's signal mask; see keyboard_read_line. */
static sigset_t open_mask;

static void on_signal(int number)
{
    *(number == SIGWINCH ? &was_resized : &was_continued) = 1;
}

/* Redraw after a resize, and set the terminal up again after SIGCONT. libedit
 * handles each signal only once in a line; its own reader, which this file
 * replaces, would install the handler again. */
static void restore_terminal(EditLine *edit)
{
    if (was_resized) {
        was_resized = 0;
        el_resize(edit);
    }
    if (was_continued) {
        was_continued = 0;
        (void)el_set(edit, EL_PREP_TERM, 0);
        (void)el_set(edit, EL_PREP_TERM, 1);
        (void)fputs("\r", stdout);
        (void)el_set(edit, EL_REFRESH);
    }
}

/* Wait for input or a signal. Then briefly unblock the signals again, so that
 * pending ones are delivered: ppoll delivers none if input is ready, and the
 * handlers of libedit raise each signal a second time. */
static int wait_for_input(void)
{
    struct pollfd ready = {STDIN_FILENO, POLLIN, 0};
    sigset_t closed_mask;
    int n = ppoll(&ready, 1, NULL, &open_mask);
    sigprocmask(SIG_SETMASK, &open_mask, &closed_mask);
    sigprocmask(SIG_SETMASK, &closed_mask, NULL);
    return n;
}

/* Returns 1, 0 at the end, or -1 and errno. */
static int read_byte(EditLine *edit, char *byte)
{
    if (unread != EOF) {
        *byte = (char)unread;
        unread = EOF;
        return 1;
    }
    for (;;) {
        int n = clock_interrupted() ? -1 : wait_for_input();
        int error = errno;
        restore_terminal(edit);
        if (clock_interrupted()) {
            errno = EINTR;
            return -1;
        }
        errno = error;
        n = n < 0 ? -1 : (int)read(STDIN_FILENO, byte, 1);
        if (n >= 0 || (errno != EINTR && errno != EAGAIN)) {
            return n;
        }
    }
}

static int read_character(EditLine *edit, wchar_t *key)
{
    mbstate_t state;
    memset(&state, 0, sizeof(state));
    for (bool is_first = true;; is_first = false) {
        char byte;
        int n = read_byte(edit, &byte);
        if (n <= 0) {
            *key = L'\0';
            return n;
        }
        size_t used = mbrtowc(key, &byte, 1, &state);
        if (used == (size_t)-1) {
            unread = is_first ? EOF : (unsigned char)byte;
            has_replaced = true;
            *key = 0xfffd;
        }
        if (used != (size_t)-2) {
            return 1;
        }
    }
}

/* Read what follows ESC (ECMA-48, 5.4). Set *key to the character of its row,
 * to 0 for an unknown sequence, or leave it if no sequence follows. */
static int read_sequence(EditLine *edit, wchar_t *key)
{
    char text[SEQUENCE_MAX] = "", byte = 0;
    int n;
    do {
        n = read_byte(edit, text);
    } while (n > 0 && text[0] == ESC);
    if (n <= 0 || (text[0] != '[' && text[0] != 'O')) {
        unread = n > 0 ? (unsigned char)text[0] : EOF;
        return n;
    }
    /* On the Linux console, a function key begins with two brackets. */
    for (size_t size = 1; size == 1 || (byte >= '0' && byte <= '?') ||
                          strcmp(text, "[[") == 0;) {
        if ((n = read_byte(edit, &byte)) <= 0) {
            return n;
        }
        text[size] = byte;
        size += size < SEQUENCE_MAX - 2;
    }
    unread = byte < ' ' || byte > '~' ? (unsigned char)byte : EOF;
    *key = L'\0';
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (fnmatch(keys[i].pattern, text, FNM_EXTMATCH) == 0) {
            *key = (wchar_t)(FIRST_KEY + i);
        }
    }
    return 1;
}

static int read_key(EditLine *edit, wchar_t *key)
{
    static bool is_quoted; /* Ctrl-V inserts the next character as it is */
    bool is_escape;
    int n;
    do {
        n = read_character(edit, key);
        is_escape = n > 0 && *key == ESC && !is_quoted;
        n = is_escape ? read_sequence(edit, key) : n;
    } while (is_escape && n > 0 && *key == L'\0');
    is_quoted = !is_quoted && *key == CTRL_V;
    return n;
}

void keyboard_attach(EditLine *edit)
{
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        const wchar_t key[] = {(wchar_t)(FIRST_KEY + i), L'\0'};
        (void)el_wset(edit, EL_BIND, key, keys[i].command, NULL);
        /* For the command mode of vi. */
        (void)el_wset(edit, EL_BIND, L"-a", key, keys[i].command, NULL);
    }
    (void)el_wset(edit, EL_GETCFN, read_key);
}

/* Block the signals while the line is read, except in wait_for_input. The
 * signal handlers of libedit draw with stdio, so they must not interrupt other
 * drawing. */
const char *keyboard_read_line(EditLine *edit, int *size)
{
    struct sigaction own = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    struct sigaction resize, resume;
    sigset_t handled;
    has_replaced = false;
    sigemptyset(&handled);
    sigaddset(&handled, SIGWINCH);
    sigaddset(&handled, SIGCONT);
    sigaddset(&handled, SIGINT);
    sigaddset(&handled, SIGTERM);
    sigprocmask(SIG_BLOCK, &handled, &open_mask);
    sigaction(SIGWINCH, &own, &resize);
    sigaction(SIGCONT, &own, &resume);
    const char *line = el_gets(edit, size);
    int saved = errno;
    sigaction(SIGWINCH, &resize, NULL);
    sigaction(SIGCONT, &resume, NULL);
    sigprocmask(SIG_SETMASK, &open_mask, NULL);
    errno = saved;
    return line;
}

bool keyboard_is_damaged(const char *line)
{
    return has_replaced && strstr(line, "\xef\xbf\xbd") != NULL;
}
