// Pauses the containers that can write to a volume, for a limited time. A watchdog process unpauses them if the daemon
// dies or hangs.

import { type Container, startThawWatchdog } from "../../../native/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";

/** A task or standalone container, as the engine presents it. */
export interface Writer {
  view(): {
    readonly name: string;
    readonly state: { readonly status: string };
    readonly mounts: readonly { readonly mount: Mount }[];
  };
  running(): Container | undefined;
  pauseBriefly(): Promise<() => Promise<void>>;
  lendFreezer(): Promise<{ readonly file: string; readonly release: () => void } | undefined>;
}

export interface Freeze {
  readonly writers: () => readonly Writer[];
  readonly limitMs: number;
  readonly clock: Clock;
}

/** The daemon normally unpauses first. */
const WATCHDOG_DELAY_MS = 2_000;

/**
 * Rejects with DeadlineExceeded after `limitMs`, and with OutOfSequence if a writer ran meanwhile, because it was
 * started, stopped or unpaused. A container that is already paused stays paused.
 */
export async function whileFrozen(
  freeze: Freeze,
  action: (signal: AbortSignal) => Promise<void>,
  parent: AbortSignal,
): Promise<void> {
  const { clock, limitMs } = freeze;
  parent.throwIfAborted();
  // One whose freezer is lent can be frozen although its status is "running". It is about to be thawed.
  const toPause = freeze.writers().filter((writer) => {
    const running = writer.running();
    return running !== undefined && (!running.isPaused() || writer.view().state.status === "running");
  });
  const controls = toPause.flatMap((writer) => writer.running()?.thawControl() ?? []);
  const watchdog = await startThawWatchdog(controls, limitMs + WATCHDOG_DELAY_MS);
  const resumes: (() => Promise<void>)[] = [];
  const frozen = async (signal: AbortSignal): Promise<void> => {
    const paused = await Promise.allSettled(toPause.map(async (writer) => resumes.push(await writer.pauseBriefly())));
    for (const result of paused) if (result.status === "rejected") throw pauseError(result.reason);
    const before = pausedRuns(freeze);
    await action(signal);
    if (pausedRuns(freeze) !== before) throw disturbed("a container that uses it was started, stopped or unpaused");
  };
  try {
    await withDeadline({ clock, ms: limitMs, what: "copying the latest changes", parent }, frozen);
  } finally {
    const resumed = await Promise.allSettled(resumes.map((resume) => resume()));
    watchdog.end({ isThawed: resumed.every(({ status }) => status === "fulfilled") });
  }
}

export function disturbed(reason: string): SwarmError {
  return new SwarmError("OutOfSequence", reason);
}

export function writersOf(containers: readonly Writer[], volume: string): readonly Writer[] {
  return containers.filter((each) => writtenVolumes(each).includes(volume));
}

export function writtenVolumes(container: Writer): readonly string[] {
  const mounts = container.view().mounts.filter(({ mount }) => mount.type === Mount_Type.VOLUME && !mount.readOnly);
  return [...new Set(mounts.map(({ mount }) => mount.source))];
}

/** Identifies each running writer and its current pause. Throws if one is not paused. */
function pausedRuns(freeze: Freeze): string {
  const runs = freeze.writers().flatMap((writer) => {
    const running = writer.running();
    if (running === undefined) return [];
    if (!running.isPaused()) throw disturbed(`container ${writer.view().name} was started or unpaused`);
    return [`${running.id} ${running.pid} ${running.pauseCount()}`];
  });
  return runs.join();
}

/** A conflict means that the container has just exited, or was paused by someone else. */
function pauseError(error: unknown): unknown {
  return isSwarmError(error, "FailedPrecondition") ? disturbed(error.message) : error;
}
