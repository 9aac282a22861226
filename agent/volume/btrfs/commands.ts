// Runs the programs of btrfs-progs and util-linux. Each is killed when its signal aborts or the daemon dies.

import { execFile } from "node:child_process";
import type { Readable, Writable } from "node:stream";
import { VolumeTool, findProgram, startConfined } from "../../../native/index.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { SwarmError, errorText, preconditionError } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";

type Command = readonly [program: string, ...args: string[]];

export interface Streaming {
  readonly stdin: Writable;
  readonly stdout: Readable;
  /** Settles once the process has exited, even after an abort. Rejects unless it succeeded. */
  readonly exited: Promise<void>;
}

/** Where a confined program sees the file system. */
export const CONFINED_POOL = "/pool";
const ERROR_LENGTH_MAX = 500;
const OUTPUT_BYTES_MAX = 16 * 2 ** 20;

/** Returns the program's output. Settles once the process has exited, even after an abort. */
export function run(command: Command, signal: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const [program, ...args] = command;
    const kill = (): void => void child.kill("SIGKILL");
    const child = execFile(
      pathOf("setpriv"),
      ["--pdeathsig", "KILL", "--", pathOf(program), ...args],
      { env: { LC_ALL: "C" }, maxBuffer: OUTPUT_BYTES_MAX },
      (error, stdout, stderr) => {
        signal.removeEventListener("abort", kill);
        if (signal.aborted) reject(signal.reason as Error);
        else if (error === null) resolve(stdout);
        else reject(failure(program === "btrfs" ? command.slice(0, 3).join(" ") : program, stderr || error.message));
      },
    );
    signal.addEventListener("abort", kill, { once: true });
  });
}

/** Runs a command of native/volume/snapshot.h. Settles once the process has exited, even after an abort. */
export function runTool(command: Command, signal: AbortSignal): Promise<string> {
  return new VolumeTool({ clock: systemClock }).run(command, signal).catch((error: unknown) => {
    throw isDiskFull(error) ? noSpace(errorText(error)) : error;
  });
}

/** Starts `btrfs send` or `btrfs receive`, which can reach nothing but the file system mounted on `pool`. */
export function startStreaming(
  pool: string,
  args: readonly ["receive" | "send", ...string[]],
  signal: AbortSignal,
): Streaming {
  const mounts = [{ source: pool, target: CONFINED_POOL, writable: args[0] === "receive" }];
  const child = startConfined(
    { path: pathOf("btrfs"), args: ["-q", ...args], mounts, fileSystemControl: true, ignoreLabels: true },
    signal,
  );
  const exited = child.exited.then(({ code, stderr }) => {
    if (code !== 0) throw failure(`btrfs ${args[0]}`, stderr || `exit status ${code}`);
  });
  // The caller may be busy with the streams when it rejects.
  exited.catch(() => undefined);
  return { stdin: child.stdin, stdout: child.stdout, exited };
}

function pathOf(program: string): string {
  const path = findProgram(program);
  if (path !== undefined) return path;
  const fix = `install ${program.includes("btrfs") ? "btrfs-progs" : "util-linux"}`;
  throw preconditionError(`volumes with a size need ${program}, which this node lacks: ${fix}`);
}

function failure(what: string, errors: string): SwarmError {
  const lines = errors.split("\n").filter((line) => line !== "" && !line.startsWith("Chroot to "));
  const message = `${what} failed: ${lines
    .map((line) => line.trim())
    .join("; ")
    .slice(-ERROR_LENGTH_MAX)}`;
  return errors.includes("No space left on device") ? noSpace(message) : preconditionError(message);
}

function noSpace(message: string): SwarmError {
  return new SwarmError("ResourceExhausted", message, { details: { errno: "ENOSPC" }, reason: because("no-space") });
}
