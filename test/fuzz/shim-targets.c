/* libFuzzer targets for the shim's parsers. FUZZ_TARGET selects one. See shim.ts. */
#define _GNU_SOURCE
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../../native/shim/log-json.h"
#include "../../native/shim/shim.h"
#include "../../native/shim/user.h"

/* The content of every file that the shim reads. */
static const char *file_data;
static size_t file_size;

char *__wrap_read_file(const char *path, size_t limit, size_t *length) {
    *length = file_size;
    return memcpy(calloc(1, file_size + 1), file_data, file_size);
}

static void read_records(const struct plan *plan) {
    struct record record;
    for (size_t at = 0; plan_next(plan, &at, &record);) {
        assert(record.payload + record.length <= plan->data + plan->length);
        for (unsigned int field = 0; record.op != PLAN_SECCOMP && field < 8; field++) {
            assert(strlen(record_text(&record, field)) <= record.length);
            record_number(&record, field);
        }
    }
}

int __wrap_proc_spawn_exec(struct proc *proc, const struct plan *container, int pidfd, const struct plan *plan,
                           struct error *err) {
    struct record record;
    read_records(plan);
    proc->tty = plan_find(plan, PLAN_TTY, &record);
    proc->pidfd = proc->sync = proc->in = proc->outs[0] = proc->outs[1] = -1;
    return plan_find(plan, PLAN_ARG, &record) ? 0 : error_make(err, 0, "no command");
}

int __wrap_proc_kill(const struct proc *proc, int number) { return 0; }

void __wrap_proc_close(struct proc *proc) {}

static void fuzz_plan(const char *data, size_t size) {
    struct plan plan;
    struct error err;
    if (plan_check(&plan, data, size, &err) == 0)
        read_records(&plan);
}

/* The first byte sets the container's state and the size of each read. The rest is what a client sends. */
static void fuzz_frames(const char *data, size_t size) {
    int pair[2];
    if (size == 0 || socketpair(AF_UNIX, SOCK_STREAM, 0, pair) < 0)
        return;
    struct client client = {.fd = pair[0]};
    struct shim shim = {.clients = &client, .container = {.sync = -1, .in = -1, .outs = {-1, -1}}};
    shim.container.state = data[0] & 1 ? PROC_RUNNING : PROC_CREATED;
    shim.container.tty = data[0] & 2;
    shim.container.done = !(data[0] & 4);
    size_t step = 1 + 8 * (size_t)((uint8_t)data[0] >> 3);
    for (size_t at = 1; at < size && !client.gone; at += step) {
        send(pair[1], data + at, size - at < step ? size - at : step, MSG_NOSIGNAL | MSG_DONTWAIT);
        shim_on_client(&shim, &client);
    }
    client_drop(&client);
    shim_forget_client(&shim, &client);
    assert(shim.execs_count <= 1);
    free(shim.execs);
    close(pair[1]);
}

/* "user[:group]", a NUL, then an image's /etc/passwd and /etc/group. */
static void fuzz_passwd(const char *data, size_t size) {
    const char *end = memchr(data, '\0', size);
    if (end == NULL)
        return;
    file_data = end + 1;
    file_size = size - (size_t)(file_data - data);
    struct user user = {0};
    struct error err;
    if (user_find(&user, data, &err) == 0)
        assert(user.uid <= INT32_MAX && user.gid <= INT32_MAX && user.groups_count <= USER_GROUPS_MAX);
}

/* A line of a container's output must stay one line, within the announced size. */
static void fuzz_log_line(const char *data, size_t size) {
    struct log_json json = {.attrs = ""};
    struct log_record record = {.stream = 1, .data = data, .length = size, .number = UINT64_MAX};
    char *out = malloc(log_json_bytes_max(&json, size));
    size_t length = log_json_format(&json, out, &record);
    assert(memchr(out, '\n', length) == out + length - 1);
    assert(log_json_open_character(data, size) <= size);
    free(out);
}

static void (*target)(const char *, size_t);

int LLVMFuzzerInitialize(int *argc, char ***argv) {
    const char *names[] = {"plan", "frames", "passwd", "log-line"};
    void (*targets[])(const char *, size_t) = {fuzz_plan, fuzz_frames, fuzz_passwd, fuzz_log_line};
    const char *wanted = getenv("FUZZ_TARGET");
    for (size_t i = 0; wanted != NULL && i < sizeof names / sizeof *names; i++)
        if (strcmp(names[i], wanted) == 0)
            target = targets[i];
    assert(target != NULL);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    target((const char *)data, size);
    return 0;
}
