// Decides when a service that was started on a scratch copy can take a command. A database first replays its log, which
// can take long, so only idle time counts against the service.

import type { Clock } from "../../../proto/base/clock.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { NS_PER_MS, printDuration } from "../../../proto/base/units.ts";
import type { HealthCheck } from "../../container/health/config.ts";
import type { HealthResult } from "../../container/health/log.ts";
import type { Listeners } from "./listeners.ts";
import { isPostgresStarting } from "./postgres.ts";

const STEP_MS = 250;
/** A container that uses less of one CPU is idle. */
const BUSY_SHARE = 0.05;
/** Without a health check, a service has finished starting once it has been idle for this long. */
const SETTLE_MS = 750;
/** Some services are never idle. */
const SETTLE_MS_MAX = 20_000;
const IDLE_MS_MIN = 10_000;
const IDLE_MS_DEFAULT = 60_000;
const TOTAL_MS_MAX = 1_800_000;
const PROBE_MS_MAX = 10_000;

export interface StartingService {
  readonly clock: Clock;
  readonly check: HealthCheck | undefined;
  /** What the service listens on when it runs. Undefined if that is unknown. */
  readonly expected: "tcp" | "unix" | "nothing" | undefined;
  readonly cpuNs: () => number;
  readonly listeners: () => Promise<Listeners>;
  readonly probe: (check: Pick<HealthCheck, "args" | "timeoutMs">) => Promise<HealthResult>;
}

/** `real` is what a task of the real service listens on, if this node runs one. */
export function expectedListener(
  real: Listeners | undefined,
  { exposesPort }: { readonly exposesPort: boolean },
): StartingService["expected"] {
  if (real === undefined) return exposesPort ? "tcp" : undefined;
  if (real.tcpPorts.length > 0) return "tcp";
  if (real.hasUnixSocket) return "unix";
  // It may be a worker that shares a server's image, or a server that is starting too.
  return exposesPort ? undefined : "nothing";
}

/** Throws FailedPrecondition if the service does not get ready. */
export async function untilReady(service: StartingService, signal: AbortSignal): Promise<void> {
  const { check, clock } = service;
  const limitMs =
    check === undefined
      ? IDLE_MS_DEFAULT
      : Math.max(IDLE_MS_MIN, check.startPeriodMs + check.retries * check.intervalMs);
  const startMs = clock.monotonicMs();
  let [busyAtMs, closedAtMs] = [startMs, startMs];
  let idleMs = 0;
  for (let lastMs = startMs; ;) {
    // The probes use CPU time too, so it is measured between them.
    const cpuNs = service.cpuNs();
    await clock.sleep(STEP_MS, signal);
    const nowMs = clock.monotonicMs();
    if (service.cpuNs() - cpuNs > STEP_MS * NS_PER_MS * BUSY_SHARE) busyAtMs = nowMs;
    else idleMs += nowMs - lastMs;
    lastMs = nowMs;
    const problem = await (check === undefined ? whyClosed(service) : whyUnhealthy(service, check));
    if (problem === undefined) {
      const settleMsMax = service.expected === "nothing" ? SETTLE_MS : SETTLE_MS_MAX;
      if (check !== undefined || nowMs - busyAtMs >= SETTLE_MS || nowMs - closedAtMs >= settleMsMax) return;
      continue;
    }
    closedAtMs = nowMs;
    if (idleMs >= limitMs || nowMs - startMs >= TOTAL_MS_MAX)
      throw preconditionError(
        `the service was not ready after ${printDuration(Math.round((nowMs - startMs) / 1_000) * 1_000)}, because ${problem}: use --with-networks if it needs other services, or --entrypoint to run the command without it`,
      );
  }
}

async function whyUnhealthy({ probe }: StartingService, check: HealthCheck): Promise<string | undefined> {
  const { exitCode, output } = await probe(check);
  if (exitCode === 0) return undefined;
  return `its health check fails (${output.split("\n", 1)[0]?.slice(0, 200) || `exit code ${exitCode}`})`;
}

async function whyClosed({ expected, listeners, probe }: StartingService): Promise<string | undefined> {
  const { hasUnixSocket, tcpPorts } = await listeners();
  if (expected === "tcp" && tcpPorts.length === 0) return "it listens on no port";
  if (tcpPorts.length === 0 && !hasUnixSocket) return expected === "unix" ? "it listens on no socket" : undefined;
  const run = async (args: readonly string[]): Promise<number> =>
    (await probe({ args, timeoutMs: PROBE_MS_MAX })).exitCode;
  return (await isPostgresStarting(run, tcpPorts)) ? "PostgreSQL rejects connections" : undefined;
}
