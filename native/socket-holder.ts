// Keeps sockets open beyond the life of this process. A shell inherits them and waits, which costs almost no memory.
// When this process exits for any reason, the shell replaces itself with a program that finds the sockets under the same
// file descriptor numbers. Another process can copy them from there.

import { closeSync, readdirSync, statSync } from "node:fs";
import { Socket } from "node:net";
import { libc } from "./ffi.ts";
import { launch, reap } from "./launch.ts";
import { descriptorPair } from "./socket-pair.ts";

const syscall = libc<(number: number, first: number, second: number, third: number) => number>(
  "long syscall(long number, long first, long second, long third)",
);

/** These numbers are the same on every architecture. */
const SYSCALL = { PIDFD_OPEN: 434, PIDFD_GETFD: 438 } as const;
/** Nothing is ever written to the shell's input, so `read` returns when the other end is closed. */
const SCRIPT = 'cd /; read -r _; log=$1; shift; exec "$@" </dev/null >"$log" 2>&1';

export interface SocketHolderOptions {
  readonly fds: readonly number[];
  /** The program and its arguments. */
  readonly command: readonly string[];
  /** Receives the program's output. If its directory is gone, the program does not run. */
  readonly logPath: string;
  /** Called if something else kills the shell. */
  readonly onLost: () => void;
}

/** A socket in some process. The inode tells it from a later use of the same number or PID. */
export interface HeldSocket {
  readonly fd: number;
  readonly inode: number;
}

export class SocketHolder {
  readonly pid: number;
  readonly #link: Socket;
  #state: "waiting" | "cancelled" | "released" | "exited" = "waiting";

  static start({ command, fds, logPath, onLost }: SocketHolderOptions): SocketHolder {
    const [ours, theirs] = descriptorPair();
    try {
      const shell = { path: "/bin/sh", args: ["sh", "-c", SCRIPT, "tsswarm-holder", logPath, ...command] } as const;
      const pid = launch(shell, [[theirs, 0], ...fds.map((fd) => [fd, fd] as const)], true);
      return new SocketHolder(pid, new Socket({ fd: ours, readable: true, writable: false }), onLost);
    } catch (error) {
      closeSync(ours);
      throw error;
    } finally {
      closeSync(theirs);
    }
  }

  private constructor(pid: number, link: Socket, onLost: () => void) {
    this.pid = pid;
    this.#link = link;
    // An error is followed by "close".
    link.on("error", () => undefined).unref();
    link.resume().on("close", () => {
      if (this.#state === "released") return;
      const isLost = this.#state === "waiting";
      this.#state = "exited";
      reap(pid);
      if (isLost) onLost();
    });
  }

  /** Ends the shell without running the program. */
  cancel(): void {
    if (this.#state !== "waiting") return;
    this.#state = "cancelled";
    process.kill(this.pid, "SIGKILL");
  }

  /** Runs the program now. Nothing reaps it, so this process must exit soon. */
  release(): void {
    if (this.#state !== "waiting") return;
    this.#state = "released";
    this.#link.destroy();
  }
}

export function hasSocket(pid: number, { fd, inode }: HeldSocket): boolean {
  const found = statSync(`/proc/${pid}/fd/${fd}`, { throwIfNoEntry: false });
  return found?.isSocket() === true && found.ino === inode;
}

/** Returns a new file descriptor for another process's socket, or undefined if it is gone or the kernel forbids it. */
export function copySocket(pid: number, { fd, inode }: HeldSocket): number | undefined {
  const pidfd = syscall(SYSCALL.PIDFD_OPEN, pid, 0, 0);
  if (pidfd < 0) return undefined;
  const copy = syscall(SYSCALL.PIDFD_GETFD, pidfd, fd, 0);
  closeSync(pidfd);
  if (copy < 0) return undefined;
  if (hasSocket(process.pid, { fd: copy, inode })) return copy;
  closeSync(copy);
  return undefined;
}

/** Closes inherited sockets that are no longer needed. Each would keep its network namespace alive. */
export function closeSocketsExcept(needed: readonly HeldSocket[]): void {
  const inodes = new Set(needed.map(({ inode }) => inode));
  for (const name of readdirSync("/proc/self/fd")) {
    const found = statSync(`/proc/self/fd/${name}`, { throwIfNoEntry: false });
    if (found?.isSocket() === true && !inodes.has(found.ino)) closeSync(Number(name));
  }
}
