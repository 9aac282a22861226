/* Looks up a program in PATH as a shell does, and executes it. */
#ifndef TSSWARM_PROGRAM_H
#define TSSWARM_PROGRAM_H

#include "../common/error.h"

/* Returns only on failure: 127 if not found, 126 if not executable. `err` uses Docker's wording. */
int program_exec(const char *const *args, const char *const *env, struct error *err);

#endif
