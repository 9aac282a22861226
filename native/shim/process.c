#define _GNU_SOURCE
#include "process.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../common/seccomp.h"
#include "../common/util.h"

void process_init(struct process *process) {
    memset(process, 0, sizeof *process);
    process->cwd = "/";
    process->user = "";
    process->oom_score = "0";
    process->umask = 022;
}

static int append(const char ***list, size_t *count, const char *text, struct error *err) {
    const char **grown = realloc(*list, (*count + 2) * sizeof **list);
    if (grown == NULL)
        return error_make(err, ENOMEM, "reading the plan");
    grown[(*count)++] = text;
    grown[*count] = NULL;
    *list = grown;
    return 0;
}

/* A later value for a key replaces the earlier one and keeps its position. */
static int set_env(struct process *process, const char *pair, struct error *err) {
    size_t key = strcspn(pair, "=");
    for (size_t i = 0; i < process->env_count; i++) {
        if (strncmp(process->env[i], pair, key) == 0 && process->env[i][key] == '=') {
            process->env[i] = pair;
            return 0;
        }
    }
    return append(&process->env, &process->env_count, pair, err);
}

int process_name_terminal(struct process *process, struct error *err) { return set_env(process, "TERM=xterm", err); }

static int add_rlimit(struct process *process, const struct record *record, struct error *err) {
    if (process->rlimits_count == PROCESS_RLIMITS_MAX)
        return error_make(err, 0, "more than %d resource limits", PROCESS_RLIMITS_MAX);
    process->rlimits[process->rlimits_count].resource = (int)record_number(record, 0);
    process->rlimits[process->rlimits_count].limit.rlim_cur = record_number(record, 1);
    process->rlimits[process->rlimits_count].limit.rlim_max = record_number(record, 2);
    process->rlimits_count++;
    return 0;
}

/* An exec that runs as another user keeps the container's additional groups. */
static void set_user(struct process *process, const struct record *record) {
    const char *group;
    process->user = record_text(record, 0);
    for (unsigned int i = 1; (group = record_field(record, i)) != NULL; i++)
        if (process->account.groups_count < USER_GROUPS_MAX)
            process->account.groups[process->account.groups_count++] = (gid_t)strtoul(group, NULL, 10);
}

static int read_record(struct process *process, const struct record *record, struct error *err) {
    switch (record->op) {
    case PLAN_RLIMIT:
        return add_rlimit(process, record, err);
    case PLAN_OOM_SCORE:
        process->oom_score = record_text(record, 0);
        return 0;
    case PLAN_UMASK:
        process->umask = (mode_t)record_number(record, 0);
        return 0;
    case PLAN_CAPABILITIES:
        process->capabilities = (struct capabilities){
            .bounding = record_number(record, 0),
            .effective = record_number(record, 1),
            .permitted = record_number(record, 2),
            .inheritable = record_number(record, 3),
            .ambient = record_number(record, 4),
        };
        process->capabilities_set = true;
        return 0;
    case PLAN_USER:
        set_user(process, record);
        return 0;
    case PLAN_NO_NEW_PRIVILEGES:
        process->no_new_privileges = true;
        return 0;
    case PLAN_SECCOMP:
        process->filter = record->payload;
        process->filter_length = record->length;
        return 0;
    case PLAN_CWD:
        process->cwd = record_text(record, 0);
        return 0;
    case PLAN_ENV:
        return set_env(process, record_text(record, 0), err);
    case PLAN_ARG:
        return append(&process->args, &process->args_count, record_text(record, 0), err);
    default:
        return 0;
    }
}

int process_read(struct process *process, const struct plan *plan, struct error *err) {
    struct record record;
    if (plan_find(plan, PLAN_ARG, &record))
        process->args_count = 0;
    for (size_t at = 0; plan_next(plan, &at, &record);)
        if (read_record(process, &record, err) < 0)
            return -1;
    return 0;
}

/* Writes a limit as users do, for whom -1 means unlimited. */
static long long limit_value(rlim_t value) { return value == RLIM_INFINITY ? -1 : (long long)value; }

/* `status` is the errno of setrlimit. */
static int rlimit_error(int resource, const struct rlimit *limit, int status, struct error *err) {
    static const char *const names[] = {
        [RLIMIT_CPU] = "cpu",           [RLIMIT_FSIZE] = "fsize",   [RLIMIT_DATA] = "data",
        [RLIMIT_STACK] = "stack",       [RLIMIT_CORE] = "core",     [RLIMIT_RSS] = "rss",
        [RLIMIT_NPROC] = "nproc",       [RLIMIT_NOFILE] = "nofile", [RLIMIT_MEMLOCK] = "memlock",
        [RLIMIT_AS] = "as",             [RLIMIT_LOCKS] = "locks",   [RLIMIT_SIGPENDING] = "sigpending",
        [RLIMIT_MSGQUEUE] = "msgqueue", [RLIMIT_NICE] = "nice",     [RLIMIT_RTPRIO] = "rtprio",
        [RLIMIT_RTTIME] = "rttime",
    };
    const char *name = (size_t)resource < sizeof names / sizeof *names ? names[resource] : "unknown";
    char fix[200] = "";
    struct rlimit own;
    if (status == EPERM && getrlimit(resource, &own) == 0)
        snprintf(fix, sizeof fix, "; lower it to %lld, or raise %sthe daemon's hard limit on this node",
                 limit_value(own.rlim_max), resource == RLIMIT_NOFILE ? "the sysctl fs.nr_open and " : "");
    error_make(err, 0, "cannot set ulimit %s=%lld:%lld: %s%s", name, limit_value(limit->rlim_cur),
               limit_value(limit->rlim_max), error_describe(status), fix);
    err->status = status;
    return -1;
}

int process_limit(const struct process *process, struct error *err) {
    for (size_t i = 0; i < process->rlimits_count; i++)
        if (setrlimit(process->rlimits[i].resource, &process->rlimits[i].limit) < 0)
            return rlimit_error(process->rlimits[i].resource, &process->rlimits[i].limit, errno, err);
    umask(process->umask);
    return write_file("/proc/self/oom_score_adj", process->oom_score, err);
}

static int enter_cwd(const struct process *process, struct error *err) {
    char path[4096];
    if (chdir(process->cwd) < 0)
        return error_make(err, errno, "working directory %s", process->cwd);
    /* A symlink through /proc could have escaped the root (CVE-2024-21626). getcwd then returns no absolute path. */
    if (getcwd(path, sizeof path) == NULL || path[0] != '/')
        return error_make(err, 0, "working directory %s is outside of the container's root", process->cwd);
    return 0;
}

static int set_home(struct process *process, struct error *err) {
    for (size_t i = 0; i < process->env_count; i++)
        if (strncmp(process->env[i], "HOME=", 5) == 0)
            return 0;
    size_t size = strlen(process->account.home) + 6;
    char *pair = malloc(size);
    if (pair == NULL)
        return error_make(err, ENOMEM, "setting HOME");
    snprintf(pair, size, "HOME=%s", process->account.home);
    return append(&process->env, &process->env_count, pair, err);
}

static int check_range(const struct user *user, const struct userns *userns, struct error *err) {
    uint32_t highest = user->uid > user->gid ? user->uid : user->gid;
    for (size_t i = 0; i < user->groups_count; i++)
        highest = user->groups[i] > highest ? user->groups[i] : highest;
    if (userns->fd < 0 || highest < userns->size)
        return 0;
    return error_make(err, 0, "user or group %u is outside the user namespace: use an ID below %u, or --userns host",
                      highest, userns->size);
}

int process_become(struct process *process, const struct userns *userns, struct error *err) {
    if (user_find(&process->account, process->user, err) < 0 || check_range(&process->account, userns, err) < 0 ||
        set_home(process, err) < 0 || user_own_streams(&process->account, err) < 0 || enter_cwd(process, err) < 0)
        return -1;
    if (process->capabilities_set && capabilities_bound(&process->capabilities, err) < 0)
        return -1;
    /*
     * Without no_new_privs, loading a filter needs CAP_SYS_ADMIN, so do it before changing user. Otherwise do it last.
     */
    if (process->filter != NULL && !process->no_new_privileges &&
        seccomp_load(process->filter, process->filter_length, err) < 0)
        return -1;
    if (prctl(PR_SET_KEEPCAPS, 1) < 0)
        return error_make(err, errno, "keeping capabilities");
    if (user_become(&process->account, err) < 0)
        return -1;
    prctl(PR_SET_KEEPCAPS, 0);
    if (process->capabilities_set && capabilities_apply(&process->capabilities, err) < 0)
        return -1;
    if (process->no_new_privileges && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return error_make(err, errno, "no_new_privs");
    /* Changing user cleared the parent death signal. */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
        return error_make(err, errno, "setting the parent death signal");
    return 0;
}

int process_seal(const struct process *process, struct error *err) {
    sigset_t none;
    for (int number = 1; number < 65; number++)
        signal(number, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    if (close_range(3, ~0U, CLOSE_RANGE_CLOEXEC) < 0)
        return error_make(err, errno, "closing descriptors");
    if (process->filter != NULL && process->no_new_privileges)
        return seccomp_load(process->filter, process->filter_length, err);
    return 0;
}
