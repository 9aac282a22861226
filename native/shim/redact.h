/*
 * Replaces the texts of the plan's PLAN_REDACT record with "***" in a stream, also if they span several reads. JSON
 * keeps its syntax, and a masked number or literal becomes a string.
 */
#ifndef TSSWARM_REDACT_H
#define TSSWARM_REDACT_H

#include <stdbool.h>

#include "../common/plan.h"
#include "buffer.h"

struct line_state {
    size_t depth; /* of JSON's brackets; 0 in other text */
    bool is_quoted, is_masking;
};

struct redactor {
    struct buffer held;     /* the end of an unfinished line, in which a text may have begun */
    struct buffer marks;    /* for each of its bytes, 1 if it belongs to a text */
    struct line_state line; /* at its first byte */
    bool continues_line;
};

/*
 * Appends the output that is ready to `out`. A length of 0 ends the stream. No text may contain a line break. Without
 * memory, output is lost rather than left unredacted.
 */
void redact(struct redactor *redactor, const struct record *texts, const char *data, size_t length, struct buffer *out);
void redactor_free(struct redactor *redactor);

#endif
