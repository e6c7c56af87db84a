// SPDX-License-Identifier: Apache-2.0
//
// The commands that look at a cluster. They are guests of its scheduler, so they work wherever the
// connection file does, whether there is a page or not.

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/signals.h"
#include "engine/net/address.h"
#include "engine/net/guest.h"
#include "scheduler/cli/cli.h"

// The other screen, without a cursor and with long lines cut; and back.
#define SCREEN_ENTER "\033[?1049h\033[?25l\033[?7l"
#define SCREEN_LEAVE "\033[?7h\033[?25h\033[?1049l"

enum { KEY_WAIT_MS = 100 };

static int
append_json(const char *chars, size_t count, void *out)
{
    tsi_text_append(out, chars, count);
    return 0;
}

// The link is the scheduler's own, and leads nowhere from a machine that only reaches its port.
static void
explain_page(const struct tsi_guest *guest, const json_t *status, struct tsi_text *out)
{
    char place[TSI_WIRE_ENDPOINT_MAX];
    const char *page = json_string_value(json_object_get(status, "page"));
    const char *own = json_string_value(json_object_get(status, "address"));
    if (page == NULL || own == NULL || sscanf(page, "http://%200[^/]", place) != 1 ||
        strchr(place, ':') == NULL || strncmp(own, "tcp://", 6) != 0 ||
        tsi_address_is_here_too(own, guest->connection.address)) {
        return;
    }
    const char *port = strrchr(place, ':') + 1;
    tsi_text_add(out,
                 "\nIf this machine does not reach the page, forward its port from the scheduler's "
                 "host,\nand open the link with localhost: ssh -N -L %s:%s HOST\n",
                 port, place);
}

// Asks, and writes the answer as it is to be printed.
static tess_status
fetch(struct tsi_guest *guest, const struct tsi_cli_options *options, uint8_t what,
      size_t lines_max, struct tsi_text *out, struct tsi_error *error)
{
    struct tsi_put answer = {0};
    json_t *document = NULL;
    tess_status status =
        tsi_guest_ask(guest, (struct tsi_question){.what = what, .job = options->job},
                      options->timeout_ns, &answer, error);
    const char *text = (const char *)answer.bytes;
    const bool is_verbatim =
        options->json ? !options->only_failures : what == TSI_ASK_TRACE || what == TSI_ASK_METRICS;
    if (status == TESS_OK && is_verbatim) {
        tsi_text_add(out, "%s%s", text, what == TSI_ASK_METRICS ? "" : "\n");
    } else if (status == TESS_OK && (document = json_loads(text, 0, NULL)) == NULL) {
        status = tsi_error_set(error, TESS_EPROTOCOL, "the scheduler's answer cannot be read");
    } else if (status == TESS_OK && options->json) {
        json_dump_callback(json_object_get(document, "failures"), append_json, out,
                           JSON_COMPACT | JSON_REAL_PRECISION(12));
        tsi_text_add(out, "\n");
    } else if (status == TESS_OK && options->only_failures) {
        tsi_cli_show_failures(document, out);
    } else if (status == TESS_OK && what == TSI_ASK_STATUS) {
        tsi_cli_show_status(document, lines_max, out);
        if (lines_max == SIZE_MAX) {
            explain_page(guest, document, out);
        }
    } else if (status == TESS_OK) {
        tsi_cli_show_profile(document, out);
    }
    json_decref(document);
    tsi_free(answer.bytes);
    return out->failed ? tsi_error_set(error, TESS_ENOMEM, "out of memory") : status;
}

static int
print(struct tsi_guest *guest, const struct tsi_cli_options *options, uint8_t what)
{
    struct tsi_text text = {0};
    struct tsi_error error;
    tess_status status = fetch(guest, options, what, SIZE_MAX, &text, &error);
    if (status == TESS_OK && (fputs(tsi_text_chars(&text), stdout) < 0 || fflush(stdout) != 0)) {
        status = tsi_error_set(&error, TESS_EIO, "cannot write: %s", strerror(errno));
    }
    if (status != TESS_OK) {
        fprintf(stderr, "tessera: %s\n", error.text);
    }
    tsi_text_fini(&text);
    return status == TESS_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int
print_once(const struct tsi_cli_options *options, uint8_t what)
{
    struct tsi_guest guest = {.place = options->scheduler, .insecure = options->insecure};
    const int exit_code = print(&guest, options, what);
    tsi_guest_fini(&guest);
    return exit_code;
}

int
tsi_cli_status(const struct tsi_cli_options *options)
{
    return print_once(options, TSI_ASK_STATUS);
}

int
tsi_cli_failures(const struct tsi_cli_options *options)
{
    struct tsi_cli_options chosen = *options;
    chosen.only_failures = true;
    return print_once(&chosen, TSI_ASK_STATUS);
}

int
tsi_cli_profile(const struct tsi_cli_options *options)
{
    return print_once(options, TSI_ASK_PROFILE);
}

int
tsi_cli_trace(const struct tsi_cli_options *options)
{
    return print_once(options, TSI_ASK_TRACE);
}

int
tsi_cli_metrics(const struct tsi_cli_options *options)
{
    return print_once(options, TSI_ASK_METRICS);
}

// A title is a bar across the screen. A line that is too long ends with a mark.
static void
draw_line(const char *line, int bytes, int columns, bool is_title)
{
    int width = 0;
    int before_last = 0; // bytes of the characters before the last column
    for (int i = 0; i < bytes; i++) {
        width += (line[i] & 0xC0) != 0x80 ? 1 : 0;
        before_last = width < columns ? i + 1 : before_last;
    }
    fputs(is_title ? "\033[7m" : "", stdout);
    if (width > columns) {
        printf("%.*s>\033[m\n", before_last, line);
    } else {
        printf("%.*s%*s\033[m\n", bytes, line, columns - width, "");
    }
}

// A scheduler that is gone is shown as such, and waited for.
static void
draw(struct tsi_guest *guest, const struct tsi_cli_options *options)
{
    struct winsize size = {0};
    struct tsi_text text = {0};
    struct tsi_error error;
    ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    size_t lines = size.ws_row > 1 ? size.ws_row - 1U : 23;
    if (fetch(guest, options, TSI_ASK_STATUS, lines, &text, &error) != TESS_OK) {
        tsi_text_add(&text, "%s\n", error.text);
    }
    bool is_title = false;
    fputs("\033[H", stdout);
    for (const char *at = tsi_text_chars(&text); *at != '\0' && lines > 0; lines--) {
        const int length = (int)strcspn(at, "\n");
        draw_line(at, length, size.ws_col > 0 ? size.ws_col : 80, is_title);
        is_title = length == 0;
        at += length + (at[length] != '\0' ? 1 : 0);
    }
    fputs("\033[2mq quits\033[m\033[J", stdout);
    fflush(stdout);
    tsi_text_fini(&text);
}

// Keeps the connection up for a while. False if a signal, or q at `keys` (−1: none), says to end.
static bool
pause_for(struct tsi_guest *guest, int keys, uint64_t ns)
{
    const uint64_t start = tsi_clock_ns();
    struct tsi_message message;
    for (uint64_t now = start; now - start < ns; now = tsi_clock_ns()) {
        const uint64_t left = ns - (now - start);
        const uint64_t step = KEY_WAIT_MS * TSI_MILLISECOND;
        char key = 'q';
        if (tsi_guest_wait(guest, keys, now + (left < step ? left : step))) {
            return read(keys, &key, 1) == 1 && key != 'q';
        }
        if (keys >= 0 && tsi_signals_next() != 0) {
            return false;
        }
        while (tsi_guest_next(guest, &message)) {
        }
    }
    return true;
}

int
tsi_cli_top(const struct tsi_cli_options *options)
{
    struct tsi_guest guest = {.place = options->scheduler, .insecure = options->insecure};
    struct termios before;
    if (options->json || isatty(STDOUT_FILENO) == 0 || tcgetattr(STDIN_FILENO, &before) != 0 ||
        tsi_signals_open() < 0) {
        while (print(&guest, options, TSI_ASK_STATUS) == EXIT_SUCCESS) {
            fputs(options->json ? "" : "\n", stdout);
            pause_for(&guest, -1, options->interval_ns);
        }
        tsi_guest_fini(&guest);
        return EXIT_FAILURE;
    }
    struct termios raw = before;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    raw.c_cc[VMIN] = 1;
    raw.c_cc[VSUSP] = _POSIX_VDISABLE; // the shell would be left on this screen
    tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    fputs(SCREEN_ENTER, stdout);
    do {
        draw(&guest, options);
    } while (pause_for(&guest, STDIN_FILENO, options->interval_ns));
    fputs(SCREEN_LEAVE, stdout);
    tcsetattr(STDIN_FILENO, TCSANOW, &before);
    tsi_guest_fini(&guest);
    return EXIT_SUCCESS;
}
