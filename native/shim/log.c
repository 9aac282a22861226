#define _GNU_SOURCE
#include "log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../common/util.h"

#define STAMP_MAX 64

static int open_file(struct log *log, int flags) {
    log->fd = open(log->path, O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC | O_NOFOLLOW | flags, 0640);
    log->renumber = true;
    return log->fd;
}

int log_open(struct log *log, const char *path, uint64_t bytes_max, unsigned int files_max, struct error *err) {
    struct stat st;
    log->path = path;
    log->json.attrs_length = log->json.attrs == NULL ? 0 : strlen(log->json.attrs);
    log->bytes_max = bytes_max;
    log->files_max = files_max == 0 ? 1 : files_max;
    if (open_file(log, 0) < 0 || fstat(log->fd, &st) < 0)
        return error_make(err, errno, "log file %s", path);
    log->size = (uint64_t)st.st_size;
    return 0;
}

/* Writes the batch. A failed write is truncated so that no partial line remains, and the next line states its number. */
static void flush_batch(struct log *log) {
    if (log->batch_length == 0 || log->fd < 0)
        return;
    if (write_all(log->fd, log->batch, log->batch_length) == 0) {
        log->size += log->batch_length;
    } else {
        if (ftruncate(log->fd, (off_t)log->size) < 0)
            log->size = 0;
        log->renumber = true;
    }
    log->batch_length = 0;
}

static void rotate(struct log *log) {
    char from[PATH_MAX], to[PATH_MAX];
    flush_batch(log);
    for (unsigned int i = log->files_max - 1; i > 0; i--) {
        if (i == 1)
            snprintf(from, sizeof from, "%s", log->path);
        else
            snprintf(from, sizeof from, "%s.%u", log->path, i - 1);
        snprintf(to, sizeof to, "%s.%u", log->path, i);
        rename(from, to);
    }
    /* With a single log file, readers keep the unlinked file open and detect the replacement. */
    unlink(log->path);
    int old = log->fd;
    if (open_file(log, 0) < 0) {
        log->fd = old;
        if (ftruncate(old, 0) == 0)
            log->size = 0;
        return;
    }
    close(old);
    log->size = 0;
}

/* Makes room in the batch. Only a long line with many escapes needs more than LOG_BATCH_MAX. */
static bool reserve(struct log *log, size_t length) {
    if (log->batch_length + length <= log->batch_capacity)
        return true;
    flush_batch(log);
    if (length <= log->batch_capacity)
        return true;
    size_t capacity = length > LOG_BATCH_MAX ? length : LOG_BATCH_MAX;
    free(log->batch);
    log->batch = malloc(capacity);
    log->batch_capacity = log->batch == NULL ? 0 : capacity;
    return log->batch != NULL;
}

static size_t format_text(char *out, const struct log_record *record) {
    char *at = out;
    if (record->number != 0)
        at += snprintf(at, STAMP_MAX, "# %llu\n", (unsigned long long)record->number);
    at += snprintf(at, STAMP_MAX, "%lld %c %c ", (long long)record->at_us, record->stream == 1 ? 'o' : 'e',
                   record->partial ? 'P' : 'F');
    at = mempcpy(at, record->data, record->length);
    *at++ = '\n';
    return (size_t)(at - out);
}

static void emit(struct log *log, struct log_record record) {
    bool json = log->json.attrs != NULL;
    uint64_t number = log->next_line++;
    if (!reserve(log, json ? log_json_bytes_max(&log->json, record.length) : record.length + 2 * STAMP_MAX)) {
        log->renumber = true;
        return;
    }
    if (log->bytes_max != 0 && log->size + log->batch_length >= log->bytes_max)
        rotate(log);
    record.number = log->renumber ? number : 0;
    log->renumber = false;
    char *out = log->batch + log->batch_length;
    log->batch_length += json ? log_json_format(&log->json, out, &record) : format_text(out, &record);
}

/* Emits the buffered line, except for its last `held` bytes, which stay buffered. */
static void emit_buffered(struct log *log, int stream, bool partial, size_t held) {
    struct log_line *line = &log->lines[stream - 1];
    size_t length = line->length - held;
    emit(log, (struct log_record){stream, partial, line->data, length, line->at_us, 0});
    memmove(line->data, line->data + length, held);
    line->length = held;
}

/* Splits a line that is too long. JSON cannot hold half a character, so that moves to the next part. */
static void emit_part(struct log *log, int stream, int64_t at_us) {
    struct log_line *line = &log->lines[stream - 1];
    emit_buffered(log, stream, true, log->json.attrs == NULL ? 0 : log_json_open_character(line->data, line->length));
    line->at_us = at_us;
}

/* Operators truncate Docker's log files to free space. The next line then starts the file and needs its number. */
static void notice_truncation(struct log *log) {
    off_t end = log->json.attrs == NULL ? -1 : lseek(log->fd, 0, SEEK_END);
    if (end < 0 || (uint64_t)end >= log->size)
        return;
    log->size = (uint64_t)end;
    log->renumber = true;
}

/* Appends to the buffered partial line. Returns the number of bytes that fit. */
static size_t begin(struct log_line *line, const char *data, size_t length, int64_t at_us) {
    if (line->data == NULL && (line->data = malloc(LOG_LINE_MAX)) == NULL)
        return length;
    if (line->length == 0)
        line->at_us = at_us;
    if (length > LOG_LINE_MAX - line->length)
        length = LOG_LINE_MAX - line->length;
    memcpy(line->data + line->length, data, length);
    line->length += length;
    return length;
}

void log_write(struct log *log, int stream, const char *data, size_t length) {
    if (log->fd < 0)
        return;
    struct log_line *line = &log->lines[stream - 1];
    int64_t at_us = now_us();
    notice_truncation(log);
    while (length > 0) {
        const char *newline = memchr(data, '\n', length);
        size_t part = newline == NULL ? length : (size_t)(newline - data);
        if (line->length == 0 && newline != NULL && part <= LOG_LINE_MAX) {
            emit(log, (struct log_record){stream, false, data, part, at_us, 0});
        } else {
            size_t taken = part == 0 ? 0 : begin(line, data, part, at_us);
            if (taken < part || (newline == NULL && line->length == LOG_LINE_MAX)) {
                emit_part(log, stream, at_us);
                data += taken;
                length -= taken;
                continue;
            }
            if (newline != NULL)
                emit_buffered(log, stream, false, 0);
        }
        size_t used = part + (newline != NULL);
        data += used;
        length -= used;
    }
    flush_batch(log);
    if (line->length == 0) {
        free(line->data);
        line->data = NULL;
    }
    free(log->batch);
    log->batch = NULL;
    log->batch_capacity = 0;
}

void log_finish(struct log *log) {
    for (int stream = 1; stream <= 2; stream++)
        if (log->lines[stream - 1].length > 0)
            emit_buffered(log, stream, true, 0);
    flush_batch(log);
}
