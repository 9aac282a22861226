// Waits until a deployed stack with x-tsswarm.failover is protected. The managers do not roll a deploy back for that,
// because its services run, and protection begins by itself once its obstacle is gone.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { StackVolumeProtection } from "../../../../proto/gen/stack-failover.ts";
import { IGNORE_UNAVAILABLE } from "../../../../proto/model/service/cluster-losses.ts";
import { poll } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";

const POLL_MS = 500;
/** How long protection may take once no first replica is being sent. */
const ARMING_MS = 60_000;
/** The default limit, including the first replicas. */
const COPYING_MS = 1_800_000;
const LINES_MAX = 10;

export type ProtectionEvent =
  | { readonly kind: "protecting"; readonly volumes: readonly string[] }
  | { readonly kind: "protected"; readonly volumes: readonly StackVolumeProtection[] };

interface Wait {
  readonly stack: string;
  readonly requestId: string;
  /** The state when the deployment ended. */
  readonly first: readonly StackVolumeProtection[];
  /** The deploy's --timeout, or 0. */
  readonly timeoutMs: number;
  /** Only warns of an obstacle. */
  readonly isTolerant: boolean;
}

/** Throws FailedPrecondition with the reasons if it takes too long. */
export async function untilProtected(
  client: OperationClient,
  { first, isTolerant, requestId, stack, timeoutMs }: Wait,
  onProgress: OnProgress<ProtectionEvent>,
): Promise<void> {
  const unprotected = (all: typeof first): typeof first => all.filter(({ problem }) => problem !== "");
  let volumes = first;
  if (unprotected(first).length > 0) {
    onProgress({ kind: "protecting", volumes: unprotected(first).map(({ volume }) => volume) });
    const control = await client.control();
    const read = async (): Promise<typeof first> =>
      (await Array.fromAsync(control.watchDeployment({ stack, requestId }, { signal: client.signal }))).flatMap(
        ({ protection }) => protection,
      );
    let copiedMs = 0;
    volumes = await poll(client, { read, everyMs: POLL_MS }, (now, elapsedMs) => {
      if (now.some(({ isCopying }) => isCopying)) copiedMs = elapsedMs;
      const isLate = elapsedMs >= Math.min(timeoutMs || COPYING_MS, copiedMs + ARMING_MS);
      return isLate || unprotected(now).length === 0 ? now : undefined;
    });
  }
  const lines = unprotected(volumes).map(
    ({ problem, volume }) => `volume ${volume} cannot fail over, because ${problem}`,
  );
  if (lines.length === 0) {
    if (volumes.length > 0) onProgress({ kind: "protected", volumes });
    return;
  }
  const text = [`stack ${stack} is deployed, but not protected yet:`, ...lines.slice(0, LINES_MAX)].join("\n");
  const next = `It becomes protected by itself once that is resolved: see "tsswarm volume ls --cluster"`;
  if (!isTolerant)
    throw preconditionError(`${text}\n${next}. To deploy without failing, add --ignore ${IGNORE_UNAVAILABLE}`);
  onProgress({ kind: "warning", message: asWarning("failover-state", `${text}\n${next}`) });
}

export function protectionLines(event: ProtectionEvent): readonly string[] {
  if (event.kind === "protecting") return event.volumes.map((name) => `Waiting for the standby of volume ${name}`);
  return event.volumes.map(({ standbyHostname, volume }) => `Volume ${volume} is protected by ${standbyHostname}`);
}
