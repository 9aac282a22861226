/*
 * The error convention: a function that fails returns a negative number and fills a struct error, which is untouched on
 * success. The text is shown to users.
 */
#ifndef TSSWARM_ERROR_H
#define TSSWARM_ERROR_H

struct error {
    int status; /* errno, or 0 if there is none */
    char text[600];
};

/* Fills `err` and returns -1. A non-zero status appends its description, such as ": no such file or directory". */
int error_make(struct error *err, int status, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Prefixes the text of `err` with the formatted string and ": ". Returns -1. */
int error_wrap(struct error *err, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Returns strerror(status) with a lowercase first letter. */
const char *error_describe(int status);

#endif
