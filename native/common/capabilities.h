/* Applies capability sets, given as 64-bit masks. */
#ifndef TSSWARM_CAPABILITIES_H
#define TSSWARM_CAPABILITIES_H

#include <stdint.h>

#include "error.h"

struct capabilities {
    uint64_t bounding, effective, permitted, inheritable, ambient;
};

/* Permanently drops capabilities outside the bounding set. Call it while still root. */
int capabilities_bound(const struct capabilities *sets, struct error *err);
/* Applies the other sets. Call it after changing user with PR_SET_KEEPCAPS. */
int capabilities_apply(const struct capabilities *sets, struct error *err);

#endif
