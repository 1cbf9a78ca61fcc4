/* The frame and the text of a chart. Colors have enough contrast on white and
 * on black.
 *
 * Calling sequence: svg_open; write elements to `out` from the top down, and
 * advance `y`; svg_close. A lack of memory ends the process. */
#ifndef BENCH_CLUSTER_SVG_H
#define BENCH_CLUSTER_SVG_H

#include <stdio.h>

enum {
    SVG_WIDTH = 720, /* narrow, so that the text is readable on a phone */
    SVG_MARGIN = 24, /* on the right */
    SVG_TITLE_HEIGHT = 22,
    SVG_LINE_HEIGHT = 19
};

struct svg {
    FILE *out;
    int y; /* the bottom of what has been drawn */
    char *body;
    size_t size;
};

enum svg_font { SVG_PLAIN, SVG_TITLE, SVG_WARNING };

void svg_open(struct svg *s);
/* Write the document to `file`. title and the rules of style are markup. */
void svg_close(struct svg *s, const char *title, const char *style, FILE *file);

/* Draw any bytes below *y, from x to the margin, and move *y down. Lines break
 * at a newline, at a space if possible, or else within a word. */
void svg_paragraph(int x, int *y, enum svg_font font, const char *text,
                   FILE *out);
/* The same for lines that are printed: svg_begin_lines returns a stream for
 * them, which svg_end_lines closes. Only one can be open at a time. */
FILE *svg_begin_lines(void);
void svg_end_lines(int x, int *y, enum svg_font font, FILE *out);
/* Draw the square of a legend, for the line of text at y. */
void svg_square(const char *class_name, int x, int y, FILE *out);

#endif
