#include "cli/shell/keyboard.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <wchar.h>

#include "cli/output/clock.h"

/* A byte that must be read again, because it ended an incomplete UTF-8 sequence
 * and belongs to the next character; EOF: none. */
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

static int read_key(EditLine *edit, wchar_t *key)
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

void keyboard_attach(EditLine *edit)
{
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
