#define _GNU_SOURCE
#include "redact.h"

#include <stdlib.h>
#include <string.h>

static void append(struct buffer *buffer, const char *data, size_t length) {
    char *room = length == 0 ? NULL : buffer_room(buffer, length);
    if (room == NULL)
        return;
    memcpy(room, data, length);
    buffer_added(buffer, length);
}

/* Marks the bytes of every match, so that overlapping texts are both hidden. Returns the longest text's length. */
static size_t mark(const struct record *texts, const char *data, size_t length, char *marks) {
    size_t longest = 0, size;
    for (const char *text = texts->payload; text < texts->payload + texts->length; text += size + 1) {
        size = strlen(text);
        longest = size > longest ? size : longest;
        for (const char *at = data; size > 0 && (at = memmem(at, length - (size_t)(at - data), text, size)); at += size)
            memset(marks + (at - data), 1, size);
    }
    return longest;
}

static size_t run_length(const char *marks, size_t length) {
    const char *end = memchr(marks, !marks[0], length);
    return end == NULL ? length : (size_t)(end - marks);
}

void redact(struct redactor *redactor, const struct record *texts, const char *data, size_t length,
            struct buffer *out) {
    append(&redactor->held, data, length);
    size_t total = buffer_length(&redactor->held), ready = total;
    char *marks = total == 0 ? NULL : calloc(total, 1);
    if (marks == NULL)
        return;
    const char *bytes = buffer_bytes(&redactor->held);
    memset(marks, 1, redactor->covered);
    size_t longest = mark(texts, bytes, total, marks);
    while (length > 0 && ready > 0 && total - ready < longest && bytes[ready - 1] != '\n')
        ready--;
    for (size_t at = 0, run; at < ready; at += run) {
        run = run_length(marks + at, total - at);
        if (!marks[at])
            append(out, bytes + at, at + run > ready ? ready - at : run);
        else if (redactor->covered == 0)
            append(out, "***", 3);
        redactor->covered = marks[at] && at + run > ready ? at + run - ready : 0;
    }
    buffer_take(&redactor->held, ready);
    free(marks);
}
