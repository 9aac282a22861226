/*
 * Frames on the shim's socket are `u32 length | u8 type | u32 stream | payload`, little-endian. The length excludes
 * itself. A connection starts as a control connection, and FRAME_ATTACH or FRAME_EXEC turns it into a session. Below,
 * "->" is sent to the shim and "<-" by the shim. Keep the numbers in sync with native/container/frames.ts.
 */
#ifndef TSSWARM_FRAMES_H
#define TSSWARM_FRAMES_H

enum frame_type {
    FRAME_STATE = 1,       /* -> ; <- "created|running|stopped PID STARTED_MS OOM_KILLS" */
    FRAME_START = 2,       /* -> ; <- u8 0, or the exit code and an error message, with errno in `stream` */
    FRAME_KILL = 3,        /* -> u32 signal; <- u32 errno. In a session, targets the session's process */
    FRAME_ATTACH = 4,      /* -> u32 ms that this reader may block the container; <- (empty) */
    FRAME_STDIN = 5,       /* -> bytes, at most 64 KiB; <- (empty) once they are in the pipe and more may be sent */
    FRAME_STDIN_CLOSE = 6, /* -> */
    FRAME_RESIZE = 7,      /* -> u16 rows, u16 columns */
    FRAME_EXEC = 8,        /* -> plan; <- u8 0 and u32 pid, or the exit code and an error message */
    FRAME_EXIT = 9,        /* <- u32 code, u32 signal of the session's process, or else of the container */
    FRAME_OUTPUT = 10,     /* <- bytes; stream 1 or 2 */
    FRAME_OOM = 11,        /* <- u32 kills so far */
    FRAME_SHUTDOWN = 12,   /* -> ; kills the container, writes the exit record and exits */
};

#define FRAME_HEAD 9u
#define FRAME_BYTES_MAX ((4u << 20) + FRAME_HEAD)
#define FRAME_STDIN_MAX (64u << 10)

#endif
