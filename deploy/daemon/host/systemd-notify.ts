// Notifies systemd (sd_notify(3)) of readiness, status and shutdown. Watchdog pings are sent only while all components
// respond, so systemd restarts a hung daemon. Nothing is sent without NOTIFY_SOCKET.

import { abortable } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";

export interface Supervisor {
  /** In the format that native's sdNotify takes. */
  readonly socket: string;
  /** The interval between notifications. */
  readonly everyMs: number;
}

export interface Reporting {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly send: (socket: string, text: string) => boolean;
  /** Resolves with a one-line status once all components have responded. */
  readonly health: (signal: AbortSignal) => Promise<string>;
}

/** Pings per watchdog timeout, so that one or two late ones do no harm. */
const PINGS_PER_TIMEOUT = 4;
/** The status update interval when there is no watchdog. */
const STATUS_MS = 30_000;
/** The interval between readiness checks. */
const READY_MS = 1_000;

/**
 * Reads the notification settings for process `pid`. Removes them from `env`, so child processes do not inherit them.
 */
export function takeSupervisor(env: NodeJS.ProcessEnv, pid: number): Supervisor | undefined {
  const { NOTIFY_SOCKET: socket = "", WATCHDOG_USEC: usec = "", WATCHDOG_PID: watched = "" } = env;
  delete env["NOTIFY_SOCKET"];
  delete env["WATCHDOG_USEC"];
  delete env["WATCHDOG_PID"];
  if (socket === "") return undefined;
  const watchdogMs = watched === "" || Number(watched) === pid ? Number(usec) / 1_000 : 0;
  return { socket, everyMs: watchdogMs > 0 ? watchdogMs / PINGS_PER_TIMEOUT : STATUS_MS };
}

/** Reports until the signal aborts. Never rejects, because a failed notification must not stop the daemon. */
export async function reportTo(supervisor: Supervisor, reporting: Reporting, signal: AbortSignal): Promise<void> {
  const { clock, logger, health } = reporting;
  const { everyMs } = supervisor;
  let isReady = false;
  while (!signal.aborted) {
    const late = clock.after(everyMs, () =>
      logger.warn("a daemon component is not responding; systemd will restart the daemon if this continues"),
    );
    try {
      const status = await abortable(health(signal), signal);
      sendNotification(
        supervisor,
        reporting,
        `${isReady ? "WATCHDOG=1" : "READY=1"}\nSTATUS=${status.replaceAll("\n", " ")}`,
      );
      isReady = true;
    } catch (error) {
      if (error !== signal.reason)
        logger.warn("a daemon component failed its health check", { error: errorText(error) });
    } finally {
      late();
    }
    // Rejects only when the signal aborts.
    await clock.sleep(isReady ? everyMs : READY_MS, signal).catch(() => undefined);
  }
  sendNotification(supervisor, reporting, "STOPPING=1\nSTATUS=Stopping; containers keep running");
}

function sendNotification({ socket }: Supervisor, { logger, send }: Reporting, text: string): void {
  try {
    if (!send(socket, text)) logger.warn("systemd is not reading notifications; a message was dropped");
  } catch (error) {
    logger.warn("failed to notify systemd", { error: errorText(error) });
  }
}
