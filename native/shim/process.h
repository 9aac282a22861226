/*
 * Reads a process's arguments, environment, user, privileges and limits from a plan, and applies them. An exec reads
 * the container's plan first and then its own.
 */
#ifndef TSSWARM_PROCESS_H
#define TSSWARM_PROCESS_H

#include <stdbool.h>
#include <sys/resource.h>
#include <sys/types.h>

#include "../common/capabilities.h"
#include "../common/error.h"
#include "../common/plan.h"
#include "../common/userns.h"
#include "user.h"

#define PROCESS_RLIMITS_MAX 16

struct process {
    const char **args; /* NULL-terminated */
    size_t args_count;
    const char **env; /* NULL-terminated, one entry per key */
    size_t env_count;
    const char *cwd;
    const char *user;
    struct user account;
    struct capabilities capabilities;
    bool capabilities_set;
    bool no_new_privileges;
    const void *filter;
    size_t filter_length;
    struct {
        int resource;
        struct rlimit limit;
    } rlimits[PROCESS_RLIMITS_MAX];
    size_t rlimits_count;
    const char *oom_score;
    mode_t umask;
};

/* Sets the defaults. */
void process_init(struct process *process);
/* Sets the default TERM for a process with a terminal. A plan that is read later can override it. */
int process_name_terminal(struct process *process, struct error *err);
/*
 * Merges the plan's process records into `process`, which points into the plan. Nothing is freed, as execve follows.
 */
int process_read(struct process *process, const struct plan *plan, struct error *err);
/* Applies the limits, which needs privileges on the host. */
int process_limit(const struct process *process, struct error *err);
/* Applies the user and capabilities. The seccomp filter is loaded here or in process_seal. */
int process_become(struct process *process, const struct userns *userns, struct error *err);
/* Drops the remaining privileges. Call execve immediately afterwards. */
int process_seal(const struct process *process, struct error *err);

#endif
