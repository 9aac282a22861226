// Starts the native helper binaries with a pipe for their output. It uses posix_spawn, because forking the agent would
// block the event loop for milliseconds.

import { closeSync, openSync } from "node:fs";
import { Socket } from "node:net";

import { check, errnoError, libc } from "./ffi.ts";

const posixSpawn = libc<
  (
    pid: number[],
    path: string,
    actions: Buffer,
    attributes: Buffer,
    argv: (string | null)[],
    envp: (string | null)[],
  ) => number
>(
  "int posix_spawn(_Out_ int *pid, const char *path, void *actions, void *attributes, const char **argv, const char **envp)",
);
const actionsInit = libc<(actions: Buffer) => number>("int posix_spawn_file_actions_init(void *actions)");
const actionsDup2 = libc<(actions: Buffer, ...fds: [from: number, to: number]) => number>(
  "int posix_spawn_file_actions_adddup2(void *actions, int from, int to)",
);
const actionsDestroy = libc<(actions: Buffer) => number>("int posix_spawn_file_actions_destroy(void *actions)");
const attributesInit = libc<(attributes: Buffer) => number>("int posix_spawnattr_init(void *attributes)");
const attributesFlags = libc<(attributes: Buffer, flags: number) => number>(
  "int posix_spawnattr_setflags(void *attributes, short flags)",
);
const attributesMask = libc<(attributes: Buffer, set: Buffer) => number>(
  "int posix_spawnattr_setsigmask(void *attributes, void *set)",
);
const attributesDefault = libc<(attributes: Buffer, set: Buffer) => number>(
  "int posix_spawnattr_setsigdefault(void *attributes, void *set)",
);
const pipe2 = libc<(fds: number[], flags: number) => number>("int pipe2(_Out_ int *fds, int flags)");
const waitpid = libc<(pid: number, status: number[], flags: number) => number>(
  "int waitpid(int pid, _Out_ int *status, int flags)",
);

const WNOHANG = 1;
const O_CLOEXEC = 0o2000000;
const SETSIGDEF = 0x04;
const SETSIGMASK = 0x08;
const SETSID = 0x80;
/** Larger than posix_spawnattr_t, posix_spawn_file_actions_t and sigset_t in any supported C library. */
const OPAQUE_BYTES = 512;
const OUTPUT_BYTES_MAX = 4096;

export interface Program {
  readonly path: string;
  /** The first element is argv[0]. */
  readonly args: readonly [string, ...string[]];
  /** "NAME=value" pairs. Unlike arguments, they are readable only by root. */
  readonly env?: readonly string[];
}

export interface StartedProgram {
  readonly pid: number;
  /** The read end of the process's stdout. The caller must close it or pass it to `readAll`. */
  readonly output: number;
}

/** `input` is a file descriptor for the process's stdin. */
export function startProgram(program: Program, input?: number): StartedProgram {
  const fds = [0, 0];
  check(pipe2(fds, O_CLOEXEC), `creating a pipe for ${program.args[0]}`);
  const [readEnd = -1, writeEnd = -1] = fds;
  try {
    return {
      pid: launch(program, [[writeEnd, 1], ...(input === undefined ? [] : [[input, 0] as const])]),
      output: readEnd,
    };
  } catch (error) {
    closeSync(readEnd);
    throw error;
  } finally {
    closeSync(writeEnd);
  }
}

/** Reaps a process that has exited or is about to. Blocks until it does. */
export function reap(pid: number): void {
  waitpid(pid, [0], 0);
}

/** Like reap(), but returns false if the process is still running. */
export function reapIfExited(pid: number): boolean {
  return waitpid(pid, [0], WNOHANG) !== 0;
}

/**
 * Returns the PID of the new process. It gets each file descriptor in `fds` under the second number, and /dev/null for
 * the other standard streams. With `isDetached` it leads its own session, so a terminal's signals do not reach it.
 */
export function launch(
  { path, args, env = [] }: Program,
  fds: readonly (readonly [from: number, to: number])[],
  isDetached = false,
): number {
  const actions = Buffer.alloc(OPAQUE_BYTES);
  const attributes = Buffer.alloc(OPAQUE_BYTES);
  const pid = [0];
  const input = openSync("/dev/null", "r+");
  actionsInit(actions);
  try {
    attributesInit(attributes);
    attributesFlags(attributes, SETSIGMASK | SETSIGDEF | (isDetached ? SETSID : 0));
    attributesMask(attributes, Buffer.alloc(OPAQUE_BYTES));
    attributesDefault(attributes, Buffer.alloc(OPAQUE_BYTES, 0xff));
    for (const stream of [0, 1, 2]) actionsDup2(actions, input, stream);
    for (const [from, to] of fds) actionsDup2(actions, from, to);
    const failed = posixSpawn(pid, path, actions, attributes, [...args, null], ["PATH=/usr/bin:/bin", ...env, null]);
    if (failed !== 0) throw errnoError(failed, `starting ${args[0]}`);
  } finally {
    actionsDestroy(actions);
    closeSync(input);
  }
  return pid[0] ?? -1;
}

/** Reads the pipe asynchronously until it is closed. */
export function readAll(fd: number, signal: AbortSignal, onData?: () => void): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = new Socket({ fd, readable: true, writable: false });
    let text = "";
    const stop = (): void => void socket.destroy();
    socket.on("data", (piece: Buffer) => {
      if (text.length < OUTPUT_BYTES_MAX) text += piece.toString("utf8");
      onData?.();
    });
    socket.on("error", reject);
    socket.on("close", () => {
      signal.removeEventListener("abort", stop);
      resolve(text);
    });
    signal.addEventListener("abort", stop, { once: true });
  });
}
