#include "bench/cluster/svg.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "bench/cluster/loop.h"
#include "cli/output/text.h"

static const struct {
    const char *attributes;
    int height;
    double em; /* its size, and more if it is bold */
} fonts[] = {[SVG_PLAIN] = {"", SVG_LINE_HEIGHT, 14},
             [SVG_TITLE] = {" font-size=\"18\" font-weight=\"bold\"",
                            SVG_TITLE_HEIGHT, 20},
             [SVG_WARNING] = {" class=\"warning\" font-weight=\"bold\"",
                              SVG_LINE_HEIGHT, 16}};

static struct svg lines; /* only its buffer is used */

void svg_open(struct svg *s)
{
    *s = (struct svg){0};
    s->out = open_memstream(&s->body, &s->size);
    if (s->out == NULL) {
        die("no memory for the chart");
    }
}

void svg_close(struct svg *s, const char *title, const char *style, FILE *file)
{
    if (fclose(s->out) != 0) {
        die("no memory for the chart");
    }
    (void)fprintf(
        file,
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %d %d\" "
        "font-family=\"sans-serif\" font-size=\"14\" fill=\"#7a7f87\">\n"
        "<title>%s</title>\n"
        "<style>path{fill:none;stroke-width:1.5}.grid{stroke:#7a7f87;"
        "stroke-width:.4}.warning{fill:#c26a00}%s</style>\n%s</svg>\n",
        SVG_WIDTH, s->y, title, style, s->body);
    free(s->body);
}

/* XML forbids control characters, U+FFFE and U+FFFF, even as references. */
static bool is_allowed(const char *at, size_t size)
{
    return size > 0 && !iscntrl((uint8_t)at[0]) &&
           !(size == 3 && memcmp(at, "\xef\xbf", 2) == 0 &&
             (uint8_t)at[2] >= 0xbe);
}

static void escape(FILE *out, const char *text, size_t size)
{
    for (size_t i = 0; i < size;) {
        size_t n = text_utf8_size(text + i, size - i);
        if (!is_allowed(text + i, n)) {
            (void)fputs("&#xfffd;", out);
        } else if (strchr("<>&", text[i]) != NULL) {
            (void)fprintf(out, "&#%d;", text[i]);
        } else {
            (void)fwrite(text + i, 1, n, out);
        }
        i += n > 0 ? n : 1;
    }
}

/* The width of a character in a wide font, in em, by its first byte. */
static double width_of(uint8_t c)
{
    return (c & 0xc0) == 0x80                           ? 0
           : c >= 0x80 || strchr("mwMW@%", c) != NULL   ? 1
           : strchr(" .,:;/()-'fijlrt", c) != NULL      ? 0.36
           : isupper(c) || strchr("<>&=+~#", c) != NULL ? 0.8
                                                        : 0.63;
}

/* The bytes of the first line. */
static size_t line_size(const char *text, double width_em)
{
    size_t n = 0, space = 0;
    for (; text[n] != '\0' && text[n] != '\n'; n++) {
        space = text[n] == ' ' ? n : space;
        width_em -= width_of((uint8_t)text[n]);
        if (width_em < 0 && n > 0) {
            return space > n / 2 ? space : n;
        }
    }
    return n;
}

void svg_paragraph(int x, int *y, enum svg_font font, const char *text,
                   FILE *out)
{
    (void)fprintf(out, "<g%s>", fonts[font].attributes);
    while (*text != '\0') {
        size_t n = line_size(text, (SVG_WIDTH - SVG_MARGIN / 2.0 - x) /
                                       fonts[font].em);
        (void)fprintf(out, "<text x=\"%d\" y=\"%d\">", x,
                      *y += fonts[font].height);
        escape(out, text, n);
        (void)fputs("</text>", out);
        text += n + (text[n] == ' ' || text[n] == '\n');
    }
    (void)fputs("</g>\n", out);
}

FILE *svg_begin_lines(void)
{
    svg_open(&lines);
    return lines.out;
}

void svg_end_lines(int x, int *y, enum svg_font font, FILE *out)
{
    if (fclose(lines.out) != 0) {
        die("no memory for the chart");
    }
    if (lines.size > 0) {
        svg_paragraph(x, y, font, lines.body, out);
    }
    free(lines.body);
}

void svg_square(const char *class_name, int x, int y, FILE *out)
{
    (void)fprintf(out, "<path class=\"%s\" d=\"M%d %dh12v-12h-12z\"/>",
                  class_name, x, y + 1);
}
