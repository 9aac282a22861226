// Follows a recovery across leader changes. It only watches: interrupting it does not affect the work.

import { setTimeout as sleep } from "node:timers/promises";
import { SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { printDuration } from "../../../../proto/base/units.ts";
import { RecoveredVolume_State as State, type RecoveryStatus } from "../../../../proto/gen/recovery.ts";
import { type Context, warn } from "../../context.ts";
import { withRetries } from "../../stack/retry.ts";
import { volumeTitle } from "./print.ts";

const POLL_MS = 500;

/** Returns once every volume is restored or skipped, and every service that can start has a running task. */
export async function followRecovery(context: Context, timeoutMs: number): Promise<void> {
  const { recovery } = await untilSettled(context, timeoutMs).catch((error: unknown) => {
    warn(context, 'The recovery continues in the background. Follow it with "tsswarm system recover".');
    throw error;
  });
  const failed = recovery?.volumes.filter(({ state }) => state === State.FAILED) ?? [];
  const name = failed[0]?.name;
  if (name === undefined) return;
  throw preconditionError(
    [
      `these volumes were not recovered, and their tasks wait: ${failed.map(volumeTitle).join(", ")}`,
      "  Try again:        tsswarm system recover",
      `  List the backups: tsswarm volume backups ${name}`,
      `  Restore another:  tsswarm volume restore ${name} --backup ID`,
      `  Start empty:      tsswarm system recover --skip ${name}`,
    ].join("\n"),
  );
}

async function untilSettled(context: Context, timeoutMs: number): Promise<RecoveryStatus> {
  const { signal } = context;
  const control = await context.control();
  let shown = new Set<string>();
  let progress = { mark: "", atMs: context.now() };
  return withRetries(context, async (onResponse) => {
    for (;;) {
      const status = await control.getRecovery({}, { signal });
      onResponse();
      const { services, recovery: { volumes = [] } = {} } = status;
      const ofVolumes = volumes.flatMap((each) =>
        each.message === "" ? [] : `volume ${volumeTitle(each)}: ${each.message}`,
      );
      const lines = [...ofVolumes, ...services.map(({ name, reason }) => `service ${name}: ${reason}`)];
      for (const line of lines) if (!shown.has(line)) warn(context, line);
      shown = new Set(lines);
      if (!volumes.some(({ state }) => state === State.PENDING) && !services.some(({ awaited }) => awaited))
        return status;
      // Services do not count, because one that keeps crashing keeps changing.
      if (ofVolumes.join() !== progress.mark) progress = { mark: ofVolumes.join(), atMs: context.now() };
      if (context.now() - progress.atMs >= timeoutMs)
        throw new SwarmError("DeadlineExceeded", `the recovery made no progress for ${printDuration(timeoutMs)}`);
      await sleep(POLL_MS);
      signal.throwIfAborted();
    }
  });
}
