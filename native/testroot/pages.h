/* The response for each path. */
#ifndef TESTROOT_PAGES_H
#define TESTROOT_PAGES_H

#include <stdbool.h>
#include <stddef.h>

#include "request.h"

struct page {
    int status;
    char *body; /* Heap-allocated, or NULL. */
    size_t body_length;
    size_t filler;   /* Bytes of 'x' that follow the body. */
    long delay_ms;   /* Delay before responding. */
    int exit_status; /* Exit with this status after responding, or -1 to keep running. */
};

/* Fills `page` for a complete request. `client` is "address:port". */
void page_for(struct page *page, const struct request *request, const char *client, bool draining);

/* Fills a page whose body is only its status text. */
void page_status(struct page *page, int status);

/* Returns the reason phrase, such as "Not Found" for 404. */
const char *status_text(int status);

#endif
