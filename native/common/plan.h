/*
 * Parses the plan, the list of steps that native/container/plan.ts compiles for the shim. It is an 8-byte header
 * followed by records of `u32 op | u32 length | payload`, padded to 8 bytes. Payloads are NUL-terminated fields with
 * decimal numbers, except for the binary seccomp filter. A test checks the opcodes against
 * native/container/plan-records.ts.
 */
#ifndef TSSWARM_PLAN_H
#define TSSWARM_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "error.h"

enum plan_op {
    /* Settings for the shim. */
    PLAN_NAMESPACES = 1,     /* clone flags */
    PLAN_NAMESPACE_PATH = 2, /* clone flag, path */
    PLAN_CGROUP_DIR = 3,     /* v2: directory to clone into */
    PLAN_CGROUP_PROCS = 4,   /* v1: a cgroup.procs file */
    PLAN_OOM_V1 = 5,         /* memory.oom_control, cgroup.event_control */
    PLAN_OOM_V2 = 6,         /* memory.events */
    PLAN_LOG = 7,            /* path, bytes per file, files, number of the next line, for JSON the attributes or "" */
    PLAN_EXIT_FILE = 8,      /* path */
    PLAN_SOCKET = 9,         /* path */
    PLAN_STDIN = 10,         /* (empty): keep standard input open */
    PLAN_DURABLE = 11,       /* (empty): syncs in the overlay reach the disk */
    PLAN_OUTLIVE = 12,       /* (empty): an exec keeps running without its client */
    PLAN_NO_WAIT = 13,       /* (empty): an exec is done when its command exits, even if children still write */
    PLAN_USERNS = 14,        /* host UID and GID of root, number of IDs, path of an existing namespace to join */
    PLAN_REDACT = 15,        /* text... to hide in the log; empty for an exec, to hide PLAN_REDACT_EXEC's */
    PLAN_REDACT_EXEC = 16,   /* text... to hide in the output of an exec that has PLAN_REDACT */
    /* Steps that build the root, applied in order. */
    PLAN_HOSTNAME = 32,         /* name */
    PLAN_OVERLAY = 33,          /* target, upper, work, lower... (topmost first) */
    PLAN_BIND_ROOT = 34,        /* directory */
    PLAN_MOUNT = 35,            /* type, source, target, mount attributes, option... */
    PLAN_BIND = 36,             /* source, target, mount attributes, scope (mounts.h), propagation, path in source,
                                   then any field if the source is an image */
    PLAN_DEVICE = 37,           /* path, mode with type, major, minor, uid, gid */
    PLAN_SYMLINK = 38,          /* link target, path */
    PLAN_DIRECTORY = 39,        /* path, then any field to ignore failure */
    PLAN_SYSCTL = 40,           /* path below /proc/sys, value */
    PLAN_MASK = 41,             /* path */
    PLAN_READ_ONLY = 42,        /* path */
    PLAN_ROOT_READ_ONLY = 43,   /* (empty) */
    PLAN_ROOT_PROPAGATION = 44, /* MS_ flags */
    PLAN_LOOPBACK = 45,         /* (empty): bring up the loopback interface */
    PLAN_DOMAINNAME = 46,       /* name */
    PLAN_BORROW = 47,           /* path of a mount namespace, mount point in both namespaces */
    PLAN_IMAGE = 48, /* as PLAN_BIND, with a temporary mount point as source, then layer... (topmost first) */
    PLAN_HOOK = 49,  /* path, timeout in ms, input before and after the PID, argc, arg..., variable... */
    PLAN_SOURCE_OVERLAY = 50, /* as PLAN_OVERLAY, for the source of a later PLAN_BIND */
    PLAN_TREE = 51,           /* target, directory: mounts a complete tree for a later PLAN_BIND or PLAN_BIND_ROOT */
    /* Process settings. In an exec's plan, they override the container's. */
    PLAN_TTY = 64,               /* rows, columns */
    PLAN_RLIMIT = 65,            /* resource, soft, hard */
    PLAN_OOM_SCORE = 66,         /* oom_score_adj */
    PLAN_UMASK = 67,             /* mask */
    PLAN_CAPABILITIES = 68,      /* bounding, effective, permitted, inheritable, ambient */
    PLAN_USER = 69,              /* user[:group], additional gid... */
    PLAN_NO_NEW_PRIVILEGES = 70, /* (empty) */
    PLAN_SECCOMP = 71,           /* struct sock_filter[] */
    PLAN_CWD = 72,               /* path */
    PLAN_ENV = 73,               /* KEY=VALUE */
    PLAN_ARG = 74,               /* one argument */
    PLAN_APPARMOR = 75,          /* profile; only in the container's plan */
};

#define PLAN_BYTES_MAX (4u << 20)

struct plan {
    const char *data;
    size_t length;
};

struct record {
    uint32_t op;
    uint32_t length;
    const char *payload;
};

/* Validates the header and all records, so that the functions below need not. The plan points into `data`. */
int plan_check(struct plan *plan, const void *data, size_t length, struct error *err);

/* Iterates over the records. Start with *at = 0. Returns false at the end. */
bool plan_next(const struct plan *plan, size_t *at, struct record *record);
/* Finds the first record with this op. */
bool plan_find(const struct plan *plan, enum plan_op op, struct record *record);

/* Returns the field, or NULL if it is missing. */
const char *record_field(const struct record *record, unsigned int index);
/* Returns the field, or "" if it is missing. */
const char *record_text(const struct record *record, unsigned int index);
/* Returns the field as a number, or 0 if it is missing. */
uint64_t record_number(const struct record *record, unsigned int index);

#endif
