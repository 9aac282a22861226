#define _GNU_SOURCE
#include "redact.h"

#include <ctype.h>
#include <string.h>

#include "secret-marks.h"

/* Less than MARK_CONTEXT, so that all of a token's marks are known when its first byte is written. */
#define TOKEN_BYTES_MAX 48

static void append(struct buffer *buffer, const char *data, size_t length) {
    char *room = length == 0 ? NULL : buffer_room(buffer, length);
    if (room == NULL)
        return;
    memcpy(room, data, length);
    buffer_added(buffer, length);
}

static bool is_bare(char c) { return isalnum((unsigned char)c) || c == '.' || c == '-' || c == '+'; }

/* An escape sequence, or a number or literal of JSON, is masked completely or not at all. */
static size_t token_size(const struct line_state *line, const char *bytes, size_t length) {
    size_t size = 1;
    if (line->is_quoted && bytes[0] == '\\' && length > 1 && !isspace((unsigned char)bytes[1])) {
        size = 2;
        while (bytes[1] == 'u' && size < 6 && size < length && isxdigit((unsigned char)bytes[size]))
            size++;
    } else if (!line->is_quoted && line->depth > 0 && is_bare(bytes[0])) {
        while (size < length && size < TOKEN_BYTES_MAX && is_bare(bytes[size]))
            size++;
    }
    return size;
}

/* JSON starts with a bracket before a quote, anywhere in a line. Plain text such as "[INFO]" has none. */
static bool starts_json(const char *bytes, size_t length) {
    size_t at = 1;
    while (at < length && at < 8 && (bytes[at] == ' ' || bytes[at] == '{' || bytes[at] == '['))
        at++;
    return at < length && bytes[at] == '"';
}

/* Advances past the token at `bytes`, and returns whether the line's format needs it. */
static bool is_syntax(struct line_state *line, const char *bytes, size_t length) {
    char c = bytes[0];
    if (c == '\n') {
        *line = (struct line_state){0};
        return true;
    }
    if (c == '"') {
        line->is_quoted = !line->is_quoted;
        return line->depth > 0;
    }
    if (line->is_quoted)
        return false;
    if ((c == '{' || c == '[') && (line->depth > 0 || starts_json(bytes, length))) {
        line->depth++;
        return true;
    }
    if (line->depth > 0 && (c == '}' || c == ']')) {
        line->depth--;
        return true;
    }
    return line->depth > 0 && (c == ',' || c == ':' || c == ' ');
}

/* Writes the tokens that start before `stop`, and returns where they end. */
static size_t write_tokens(struct redactor *redactor, size_t at, size_t stop, struct buffer *out) {
    const char *bytes = buffer_bytes(&redactor->held), *marks = buffer_bytes(&redactor->marks);
    size_t total = buffer_length(&redactor->held), written = at;
    struct line_state *line = &redactor->line;
    for (size_t size; at < stop; at += size) {
        size = token_size(line, bytes + at, total - at);
        bool is_masked = !is_syntax(line, bytes + at, total - at) && memchr(marks + at, 1, size) != NULL;
        if (is_masked) {
            const char *mask = line->depth > 0 && !line->is_quoted ? "\"***\"" : "***";
            append(out, bytes + written, at - written);
            append(out, mask, line->is_masking ? 0 : strlen(mask));
            written = at + size;
        }
        line->is_masking = is_masked;
    }
    append(out, bytes + written, at - written);
    return at;
}

void redact(struct redactor *redactor, const struct record *texts, const char *data, size_t length,
            struct buffer *out) {
    if (length > 0) {
        char *room = buffer_room(&redactor->held, length), *unmarked = buffer_room(&redactor->marks, length);
        if (room == NULL || unmarked == NULL)
            return;
        memcpy(room, data, length);
        memset(unmarked, 0, length);
        buffer_added(&redactor->held, length);
        buffer_added(&redactor->marks, length);
    }
    size_t total = buffer_length(&redactor->held), ready = total, at = 0;
    if (total == 0)
        return;
    char *bytes = buffer_bytes(&redactor->held), *marks = buffer_bytes(&redactor->marks);
    struct piece piece = {bytes, total, .continues_line = redactor->continues_line, .is_last = length == 0};
    size_t undecided = mark_secrets(texts, &piece, marks) + MARK_CONTEXT;
    while (length > 0 && ready > 0 && total - ready < undecided && bytes[ready - 1] != '\n')
        ready--;
    while (at < ready) {
        /* Complete lines without a mark are copied without being parsed. */
        const char *mark = memchr(marks + at, 1, ready - at);
        size_t marked = mark == NULL ? ready : (size_t)(mark - marks);
        const char *before = memrchr(bytes + at, '\n', marked - at);
        const char *after = memchr(bytes + marked, '\n', ready - marked);
        if (before != NULL) {
            append(out, bytes + at, (size_t)(before + 1 - bytes) - at);
            at = (size_t)(before + 1 - bytes);
            redactor->line = (struct line_state){0};
        }
        at = write_tokens(redactor, at, after == NULL ? ready : (size_t)(after - bytes), out);
    }
    if (at > 0)
        redactor->continues_line = bytes[at - 1] != '\n';
    buffer_take(&redactor->held, at);
    buffer_take(&redactor->marks, at);
}

void redactor_free(struct redactor *redactor) {
    buffer_free(&redactor->held);
    buffer_free(&redactor->marks);
}
