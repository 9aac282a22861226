/*
 * Staging directories, where a copy is made before it becomes a volume's content. Several nodes may use them at once,
 * and any node may stall or die at any step. The protocol relies only on mkdir, rename and rmdir, which are atomic on
 * an NFS server:
 * - Each copy is made in a uniquely named directory and published by renaming it to FILLED.
 * - Any node may move a published copy into place after discarding all other copies, so a late copy can never be
 *   published over a volume that is in use.
 * - A directory is renamed before it is deleted, because a client may still have its old name cached and a half-deleted
 *   copy must not be published.
 */
#ifndef TSSWARM_STAGING_H
#define TSSWARM_STAGING_H

#include "fill.h"

#define STAGING_NAME_MAX 64

struct survey {
    bool has_content;   /* the volume has entries other than staging directories */
    bool is_published;  /* a complete copy has not been fully moved into place yet */
    bool has_leftovers; /* a fill is in progress or was interrupted */
};

int staging_survey(const struct fill *fill, struct survey *found, struct error *err);

/* Creates and opens an empty staging directory. */
int staging_begin(const struct fill *fill, char name[STAGING_NAME_MAX], struct error *err);

/* Fails if another node has published a copy or discarded this one. */
int staging_publish(const struct fill *fill, const char *name, struct error *err);

/* Deletes an entry of `beside`, leaving any remainder to the next fill. Returns -1 if it cannot be renamed away. */
int staging_discard(const struct fill *fill, const char *name);

/* Discards all unpublished copies, and moves the published one into place if there is one. */
int staging_complete(const struct fill *fill, struct error *err);

#endif
