// Kills all processes of a cgroup when cgroup.kill is not available, and waits for a cgroup to freeze.

import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, preconditionError } from "../../proto/base/errors.ts";
import { signalProcess } from "../../proto/base/process.ts";
import type { Cgroup } from "./types.ts";

/** Each round kills the processes that the previous one missed. The caller must freeze a process that forks faster. */
const ROUNDS_MAX = 64;
const FREEZE_WAIT_MS = 5_000;
const FREEZE_STEP_MAX_MS = 20;

/**
 * Sends SIGKILL to the PIDs from `list` until no new ones appear. `between` runs after each round, because a v1 cgroup
 * must be thawed before killed processes exit. Skips this process and PID 0, which stands for a process in another PID
 * namespace.
 */
export function killListed({
  list,
  between,
}: {
  readonly list: () => readonly number[];
  readonly between: () => void;
}): void {
  const done = new Set<number>([0, process.pid]);
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    const fresh = list().filter((pid) => !done.has(pid));
    for (const pid of fresh) {
      done.add(pid);
      signalProcess(pid, "SIGKILL");
    }
    between();
    if (fresh.length === 0) return;
  }
}

/** Polls until `isFrozen` returns true. On a timeout or error, it thaws the cgroup and throws. */
export async function waitFrozen(options: {
  readonly path: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly isFrozen: () => boolean;
  readonly thaw: () => void;
}): Promise<void> {
  const endMs = options.clock.monotonicMs() + FREEZE_WAIT_MS;
  try {
    for (let stepMs = 1; !options.isFrozen(); stepMs = Math.min(stepMs * 2, FREEZE_STEP_MAX_MS)) {
      if (options.clock.monotonicMs() >= endMs)
        throw new SwarmError(
          "DeadlineExceeded",
          `timed out after ${FREEZE_WAIT_MS / 1000} seconds freezing cgroup ${options.path}`,
        );
      await options.clock.sleep(stepMs, options.signal);
    }
  } catch (error) {
    options.thaw();
    throw error;
  }
}

/** Throws if the current process is in the cgroup, because it would kill itself. */
export function rejectOwnCgroup(cgroup: Cgroup): void {
  if (cgroup.procs().includes(process.pid))
    throw preconditionError(`cgroup ${cgroup.path} contains this process; use a separate cgroup parent for containers`);
}
