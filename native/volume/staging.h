/* The folders in which a copy is made before it becomes the content of a volume. Several nodes may work on them at
 * once, and any of them may stall or die at any step. Only mkdir, rename and rmdir decide, which an NFS server carries
 * out atomically:
 *   - Each copy is made in a folder with a name of its own, and published by renaming that to FILLED.
 *   - Any node moves a published copy into place, after it has discarded all other copies. A late one can therefore
 *     never be published over a volume that is in use.
 *   - A folder is renamed before it is deleted: a client's cache may still know it by a name that it has lost, and a
 *     half-deleted copy must not be published. */
#ifndef TSSWARM_STAGING_H
#define TSSWARM_STAGING_H

#include "fill.h"

#define STAGING_NAME_MAX 64

struct survey {
    bool has_content;   /* the volume has entries that are not ours */
    bool is_published;  /* a complete copy is not, or not wholly, in place yet */
    bool has_leftovers; /* of a fill that is under way or was interrupted */
};

int staging_survey(const struct fill *fill, struct survey *found, struct error *err);

/* Makes and opens an empty folder for a copy. */
int staging_begin(const struct fill *fill, char name[STAGING_NAME_MAX], struct error *err);

/* Fails when another node has published a copy or discarded this one. */
int staging_publish(const struct fill *fill, const char *name, struct error *err);

/* Deletes an entry of `beside` as far as it can; the next fill deletes the rest. -1 with errno when it stays. */
int staging_discard(const struct fill *fill, const char *name);

/* Discards all unpublished copies, and moves the published one into place if there is one. */
int staging_complete(const struct fill *fill, struct error *err);

#endif
