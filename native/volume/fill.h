/* An empty folder gets what an image has in one of its own, whole or not at all. */
#ifndef TSSWARM_FILL_H
#define TSSWARM_FILL_H

#include <stdbool.h>

#include "../src/error.h"

struct fill {
    const char *scratch; /* an existing folder for the overlay, with root, upper and work in it */
    const char *path;    /* in the image; empty: only what was begun before is brought to its end */
    char **layers;       /* topmost first, NULL at the end */
    int data;            /* what is filled */
    int beside;          /* a folder of the same file system for what is not whole yet; may be `data` itself */
    bool shared;         /* `beside` is `data`: a mounted file system, which other nodes may be filling too */
    bool lasting;        /* it is to outlast a power cut */
};

/* Returns once the folder is complete, whichever node filled it. Writes nothing when there is nothing to copy. Others
 * may write to `data` meanwhile: what they have there by the same name stays. */
int fill_folder(const struct fill *fill, struct error *err);

/* A folder that is no link. */
int open_folder(int dir, const char *path, struct error *err);

#endif
