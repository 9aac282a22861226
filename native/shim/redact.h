/* Replaces the texts of the plan's PLAN_REDACT record with "***" in a stream, also if they span several reads. */
#ifndef TSSWARM_REDACT_H
#define TSSWARM_REDACT_H

#include <stdbool.h>

#include "../common/plan.h"
#include "buffer.h"

struct redactor {
    struct buffer held; /* the end of an unfinished line, in which a text may have begun */
    size_t covered;     /* how many of its first bytes belong to a text that was already replaced */
};

/*
 * Appends the output that is ready to `out`. A length of 0 ends the stream. No text may contain a line break. Without
 * memory, output is lost rather than left unredacted.
 */
void redact(struct redactor *redactor, const struct record *texts, const char *data, size_t length, struct buffer *out);

#endif
