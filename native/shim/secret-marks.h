/* Finds the texts of the plan's PLAN_REDACT record in a piece of output. */
#ifndef TSSWARM_SECRET_MARKS_H
#define TSSWARM_SECRET_MARKS_H

#include <stdbool.h>

#include "../common/plan.h"

/* Besides a text itself, at most this many bytes around it decide whether it is marked. */
#define MARK_CONTEXT 64

struct piece {
    const char *data;
    size_t length;
    bool continues_line, is_last;
};

/*
 * Sets `marks` to 1 for the bytes of every match, and returns the longest text's length. A text "\nVARIABLE=VALUE" is a
 * common value, which matches only as a URL's password, or after VARIABLE or a key such as "password".
 */
size_t mark_secrets(const struct record *texts, const struct piece *piece, char *marks);

#endif
