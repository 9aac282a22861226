// `tsswarm system shutdown`: stops this node's containers before the host shuts down. tsswarm-shutdown.service runs it.

import type { Command } from "commander";
import { systemClock } from "../../../proto/base/clock.ts";
import { isStillRunning } from "../../../proto/base/daemon-arguments.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { type Context, inform, print } from "../context.ts";
import { runDaemon } from "./run-daemon.ts";

/** Longer than the daemon's own limits. */
const TIMEOUT_MS = 27.5 * 60_000;
/** How long a daemon that is starting or stopping is awaited. It holds the state directory, so no other can run. */
const STARTUP_MS_MAX = 120_000;
const RETRY_MS = 250;

export function addShutdown(command: Command, context: Context): void {
  command
    .description("Withdraw traffic and stop all containers on this node, before the host shuts down")
    .action(async () => {
      await stopContainers(context);
      print(context, "All containers on this node have stopped. They come back when the daemon next starts.");
    });
}

async function stopContainers(context: Context): Promise<void> {
  const { signal } = context;
  for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
    try {
      await (await context.local()).shutdown({}, { signal, timeoutMs: TIMEOUT_MS });
      return;
    } catch (error) {
      const saved = isSwarmError(error, "Unavailable") ? await context.daemonArguments() : undefined;
      if (saved === undefined || waitedMs >= STARTUP_MS_MAX) throw error;
      if (!isStillRunning(saved)) {
        inform(context, "The daemon is not running; starting it to stop the containers.");
        return runDaemon(context, saved, TIMEOUT_MS);
      }
    }
    await systemClock.sleep(RETRY_MS, signal);
  }
}
