#define _GNU_SOURCE
#include "log-json.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

/* The keys, the line number and the time. */
#define FRAME_MAX 160
/* The length of \uXXXX. */
#define ESCAPE_MAX 6

#define APPEND(out, literal) mempcpy(out, literal, sizeof literal - 1)

/* The length of the character that this byte starts, or 0 if it cannot start a multibyte character. */
static size_t announced_length(unsigned char first) {
    return first < 0xc2 || first > 0xf4 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
}

/* The length of the valid multibyte character at `at`, or 0. Surrogates and overlong forms are invalid. */
static size_t character_length(const unsigned char *at, size_t available) {
    size_t length = announced_length(at[0]);
    if (length == 0 || length > available)
        return 0;
    for (size_t i = 1; i < length; i++)
        if ((at[i] & 0xc0) != 0x80)
            return 0;
    unsigned char low = at[0] == 0xe0 ? 0xa0 : at[0] == 0xf0 ? 0x90 : 0x80;
    unsigned char high = at[0] == 0xed ? 0x9f : at[0] == 0xf4 ? 0x8f : 0xbf;
    return at[1] >= low && at[1] <= high ? length : 0;
}

size_t log_json_open_character(const char *data, size_t length) {
    for (size_t back = 1; back <= 3 && back <= length; back++) {
        unsigned char byte = (unsigned char)data[length - back];
        if ((byte & 0xc0) != 0x80)
            return announced_length(byte) > back ? back : 0;
    }
    return 0;
}

static char *put_escape(char *out, unsigned int code) {
    out = APPEND(out, "\\u");
    for (int shift = 12; shift >= 0; shift -= 4)
        *out++ = "0123456789abcdef"[(code >> shift) & 15];
    return out;
}

/* Escapes the same characters as Docker. */
static char *put_text(char *out, const unsigned char *at, const unsigned char *end) {
    while (at < end) {
        unsigned char byte = *at;
        size_t length = 1;
        if (byte >= 0x80) {
            length = character_length(at, (size_t)(end - at));
            if (length == 0) {
                out = put_escape(out, 0xfffd);
                length = 1;
            } else if (byte == 0xe2 && at[1] == 0x80 && (at[2] & 0xfe) == 0xa8) {
                out = put_escape(out, 0x2028 + (at[2] & 1));
            } else {
                out = mempcpy(out, at, length);
            }
        } else if (byte == '"' || byte == '\\' || byte == '\r') {
            *out++ = '\\';
            *out++ = byte == '\r' ? 'r' : (char)byte;
        } else if (byte < 0x20 || byte == '<' || byte == '>' || byte == '&') {
            out = put_escape(out, byte);
        } else {
            *out++ = (char)byte;
        }
        at += length;
    }
    return out;
}

/*
 * Lines that arrive together share a microsecond, so the nanoseconds count them. Log stores sort by time, and some drop
 * a line that equals the previous one in both text and time.
 */
static char *put_time(struct log_json *json, char *out, int64_t at_us) {
    if (json->time_length == 0 || at_us != json->at_us) {
        time_t seconds = (time_t)(at_us / 1000000);
        struct tm date;
        gmtime_r(&seconds, &date);
        size_t length = strftime(json->time, sizeof json->time, "%Y-%m-%dT%H:%M:%S", &date);
        length += (size_t)snprintf(json->time + length, sizeof json->time - length, ".%06d", (int)(at_us % 1000000));
        json->time_length = length;
        json->at_us = at_us;
        json->repeats = 0;
    } else if (json->repeats < 999) {
        json->repeats++;
    }
    out = mempcpy(out, json->time, json->time_length);
    for (unsigned int unit = 100; unit > 0; unit /= 10)
        *out++ = (char)('0' + json->repeats / unit % 10);
    return out;
}

size_t log_json_bytes_max(const struct log_json *json, size_t length) {
    return ESCAPE_MAX * length + json->attrs_length + FRAME_MAX;
}

size_t log_json_format(struct log_json *json, char *out, const struct log_record *record) {
    const unsigned char *data = (const unsigned char *)record->data;
    char *at = APPEND(out, "{");
    if (record->number > 1)
        at += sprintf(at, "\"tsswarmLine\":%llu,", (unsigned long long)record->number);
    at = put_text(APPEND(at, "\"log\":\""), data, data + record->length);
    if (!record->partial)
        at = APPEND(at, "\\n");
    at = record->stream == 1 ? APPEND(at, "\",\"stream\":\"stdout\"") : APPEND(at, "\",\"stream\":\"stderr\"");
    if (json->attrs_length > 0)
        at = mempcpy(APPEND(at, ",\"attrs\":"), json->attrs, json->attrs_length);
    at = put_time(json, APPEND(at, ",\"time\":\""), record->at_us);
    at = APPEND(at, "Z\"}\n");
    return (size_t)(at - out);
}
