#define _GNU_SOURCE
#include "secret-marks.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#define SEPARATOR_BYTES_MAX 12

static const char *const KEYS[] = {"password", "password is", "passwd",     "passphrase",   "pass",   "pwd",
                                   "pw",       "secret",      "token",      "bearer",       "apikey", "api_key",
                                   "api-key",  "secret_key",  "access_key", "identified by"};

struct common {
    const char *variable, *value;
    size_t variable_size;
};

static bool is_word(char c) { return isalnum((unsigned char)c) || c == '_' || c == '-' || (c & 0x80) != 0; }

/* After a key such as "has_password", these are answers and not credentials. */
static bool is_answer(const char *value) {
    static const char *const answers[] = {"true", "false", "null", "none", "yes", "no", "on", "off", "0", "1"};
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++)
        if (strcasecmp(value, answers[i]) == 0)
            return true;
    return false;
}

/* Whether the value at `at` follows a key, as in `KEY=`, `--key ` or `"key": "`. */
static bool follows_key(const struct common *common, const struct piece *piece, const char *at) {
    const char *data = piece->data, *end = at;
    while (end > data && at - end < SEPARATOR_BYTES_MAX && end[-1] != '\0' && strchr(" \t=:>\"'\\", end[-1]) != NULL)
        end--;
    size_t before = (size_t)(end - data), size = common->variable_size;
    if (end == at)
        return false;
    if (size <= before && memcmp(end - size, common->variable, size) == 0 &&
        (size == before ? !piece->continues_line : !is_word(*(end - size - 1))))
        return true;
    for (size_t i = 0; i < sizeof KEYS / sizeof *KEYS; i++)
        if ((size = strlen(KEYS[i])) <= before && (*(end - size) | 0x20) == KEYS[i][0] &&
            strncasecmp(end - size, KEYS[i], size) == 0)
            return !is_answer(common->value);
    return false;
}

static void mark_common(const char *text, const struct piece *piece, char *marks) {
    const char *data = piece->data;
    const char *equals = strchr(text, '='), *end = data + piece->length;
    if (equals == NULL || equals[1] == '\0')
        return;
    struct common common = {.variable = text, .value = equals + 1, .variable_size = (size_t)(equals - text)};
    size_t size = strlen(common.value);
    for (const char *at = data; (at = memmem(at, (size_t)(end - at), common.value, size)); at++) {
        const char *next = at + size;
        if (at == data || (next == end ? !piece->is_last : is_word(*next)))
            continue;
        if ((at[-1] == ':' && next < end && *next == '@') || follows_key(&common, piece, at))
            memset(marks + (at - data), 1, size);
    }
}

size_t mark_secrets(const struct record *texts, const struct piece *piece, char *marks) {
    const char *data = piece->data;
    size_t length = piece->length, longest = 0, size;
    for (const char *text = texts->payload; text < texts->payload + texts->length; text += size + 1) {
        size = strlen(text);
        longest = size > longest ? size : longest;
        if (text[0] == '\n')
            mark_common(text + 1, piece, marks);
        else if (size > 0)
            for (const char *at = data; (at = memmem(at, length - (size_t)(at - data), text, size)); at += size)
                memset(marks + (at - data), 1, size);
    }
    return longest;
}
