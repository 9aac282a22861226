// Sends commands to HAProxy's sockets, and parses the master's list of processes.

import { open } from "node:fs/promises";
import { connect } from "node:net";
import { readAtMost } from "../../../proto/base/bytes.ts";
import { SwarmError, errnoOf, errorText, exhausted, isSwarmError } from "../../../proto/base/errors.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";

export const MASTER_SOCKET = "master.sock";
export const WORKER_SOCKET = "worker.sock";
const RESPONSE_BYTES_MAX = 64 * 1_048_576;

export interface Processes {
  readonly master: number;
  /** Counts failed reloads too. */
  readonly reloads: number;
  readonly current: number | undefined;
  readonly old: readonly number[];
}

/** Throws Unavailable if HAProxy does not accept the command, as during a reload. */
export async function sendCommand(
  { directory, line, socket }: Readonly<Record<"directory" | "socket" | "line", string>>,
  signal: AbortSignal,
): Promise<string> {
  try {
    // The directory's own path may be too long for a socket address.
    await using handle = await open(directory, "r");
    signal.throwIfAborted();
    return await exchange({ path: `/proc/self/fd/${handle.fd}/${socket}`, line }, signal);
  } catch (error) {
    signal.throwIfAborted();
    if (isSwarmError(error)) throw error;
    const reason = errnoOf(error) ?? errorText(error);
    throw new SwarmError("Unavailable", withCause(`cannot reach HAProxy at ${directory}/${socket}`, reason), {
      cause: error,
    });
  }
}

async function exchange(
  { line, path }: Readonly<Record<"path" | "line", string>>,
  signal: AbortSignal,
): Promise<string> {
  const socket = connect({ path });
  const abort = (): void => void socket.destroy(new Error("aborted"));
  signal.addEventListener("abort", abort, { once: true });
  try {
    socket.end(`${line}\n`);
    const bytes = await readAtMost(socket, RESPONSE_BYTES_MAX);
    if (bytes === undefined) throw exhausted(`HAProxy's response is larger than ${RESPONSE_BYTES_MAX} bytes`);
    return bytes.toString("utf8");
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

/** Parses the response to `show proc`. Returns undefined if a reload cut it off. */
export function parseProcesses(text: string): Processes | undefined {
  const [, master, reloads] = /^(\d+) +master +(\d+)/m.exec(text) ?? [];
  if (master === undefined || !text.includes("# workers")) return undefined;
  const [current = [], old = []] = text
    .split("# old workers")
    .map((section) => (section.match(/^\d+(?= +worker )/gm) ?? []).map(Number));
  return { master: Number(master), reloads: Number(reloads), current: current[0], old };
}
