/* Mounts an image's layers and the container's writable layer with overlayfs, idmapped if `userns` is open. It may be
 * NULL. */
#ifndef TSSWARM_OVERLAY_H
#define TSSWARM_OVERLAY_H

#include "error.h"
#include "plan.h"
#include "userns.h"

/* Mounts PLAN_OVERLAY in the current mount namespace and returns an O_PATH descriptor of its root. */
int overlay_mount(const struct record *record, bool durable, const struct userns *userns, struct error *err);

/* Mounts the layers in the record's fields from `first` on `target`, a directory that is created if it is missing. */
int overlay_mount_read_only(const char *target, const struct record *record, unsigned int first,
                            const struct userns *userns, struct error *err);

#endif
