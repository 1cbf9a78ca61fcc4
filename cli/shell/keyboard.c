#include "cli/shell/keyboard.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <wchar.h>

#include "cli/output/clock.h"

static int unread = EOF; /* a byte that has ended an incomplete character */
static bool has_replaced;
static volatile sig_atomic_t was_resized, was_continued;

static void on_signal(int number)
{
    *(number == SIGWINCH ? &was_resized : &was_continued) = 1;
}

/* libedit handles each signal once in a line, and then passes it on. Its reader
 * would enable that again. */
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

/* Returns 1, 0 at the end, or -1 and errno. */
static int read_byte(EditLine *edit, char *byte)
{
    if (unread != EOF) {
        *byte = (char)unread;
        unread = EOF;
        return 1;
    }
    for (;;) {
        struct pollfd ready = {STDIN_FILENO, POLLIN, 0};
        restore_terminal(edit);
        if (clock_interrupted()) {
            errno = EINTR;
            return -1;
        }
        int n = poll(&ready, 1, -1) < 0 ? -1 : (int)read(STDIN_FILENO, byte, 1);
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

const char *keyboard_read_line(EditLine *edit, int *size)
{
    struct sigaction own = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    struct sigaction resize, resume;
    has_replaced = false;
    sigaction(SIGWINCH, &own, &resize);
    sigaction(SIGCONT, &own, &resume);
    const char *line = el_gets(edit, size);
    int saved = errno;
    sigaction(SIGWINCH, &resize, NULL);
    sigaction(SIGCONT, &resume, NULL);
    errno = saved;
    return line;
}

bool keyboard_is_damaged(const char *line)
{
    return has_replaced && strstr(line, "\xef\xbf\xbd") != NULL;
}
