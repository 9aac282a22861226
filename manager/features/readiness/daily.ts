// Runs `doctor --cluster` daily. Its time and result are stored, so a new leader repeats neither the check nor its
// alerts.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { truncate } from "../../../proto/base/text.ts";
import type { Risk } from "../../../proto/gen/readiness.ts";
import { isMaintenanceActive, maintenanceOf } from "../../../proto/model/maintenance/state.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { StallSource } from "../../operations/stall-clock.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { hasOwnAlert } from "./alerts.ts";
import { type CheckDeps, findRisks, isGone } from "./check.ts";
import { changeCheck, storedCheck } from "./stored.ts";

const EVERY_MS = 86_400_000;
/** Lets nodes report after an outage or maintenance. Those that have not connected get longer. */
const SETTLE_MS = 10_000;
const RECONNECT_MS = 120_000;
const RETRY_MS = 600_000;
/** These keep the result within one transaction. */
const STORED_MAX = 100;
const STORED_TEXT_MAX = 450;

interface DailyDeps extends CheckDeps {
  readonly stallClock: StallSource;
  readonly logger: Logger;
}

export function checkClusterDaily(deps: DailyDeps, signal: AbortSignal): Promise<void> {
  const { clock, logger, stallClock, store } = deps;
  const loop = new WorkerLoop(deps);
  const isInMaintenance = (): boolean => isMaintenanceActive(maintenanceOf(store.view()));
  let maintainedMs = -Infinity;
  const isSettled = (): boolean => {
    const isConnecting = store
      .view()
      .nodes.all()
      .some((node) => !isDown(node) && deps.hasSession?.(node.id) === false);
    const { now, resumedAtMs } = stallClock.read(clock.now());
    const calmMs = Math.min(now - resumedAtMs, clock.monotonicMs() - maintainedMs);
    return calmMs >= (isConnecting ? RECONNECT_MS : SETTLE_MS);
  };
  const step = async (stop: AbortSignal): Promise<void> => {
    const { daily, dueAtMs } = storedCheck(store.view());
    const waitMs = dueAtMs - clock.now();
    if (!daily || isInMaintenance()) return;
    // A wait of two days or more means that the clock was set back, so the check runs at once.
    if (waitMs > 0 && waitMs < 2 * EVERY_MS) {
      loop.wakeWithin(waitMs);
      return;
    }
    if (!isSettled()) {
      loop.wakeWithin(SETTLE_MS);
      return;
    }
    const startedMs = clock.monotonicMs();
    try {
      const risks = await findRisks(deps, stop);
      if (maintainedMs < startedMs) await store.update((tx) => record(tx, risks));
    } catch (error) {
      if (stop.aborted || !isSwarmError(error)) throw error;
      logger.warn("failed to store the cluster check; retrying", { error: error.message });
      loop.wakeWithin(RETRY_MS);
    }
  };
  return loop.run(signal, {
    kinds: ["cluster", "clusterCheck"],
    onCommit: (events) => {
      for (const { kind, object, old } of events)
        if (kind === "cluster" && [object.maintenance, old?.maintenance].some(isMaintenanceActive))
          maintainedMs = clock.monotonicMs();
    },
    step,
  });
}

function record(tx: WriteTx, found: readonly Risk[]): void {
  const { daily, risks: before } = storedCheck(tx);
  if (!daily || isMaintenanceActive(maintenanceOf(tx))) return;
  const unconfirmed = before.filter((risk) => !isGone(risk, found) && !found.some(({ id }) => id === risk.id));
  const short = (text: string): string => truncate(text, STORED_TEXT_MAX).toWellFormed();
  const risks = [...found.filter((risk) => !hasOwnAlert(risk)), ...unconfirmed]
    .slice(0, STORED_MAX)
    .map((risk) => ({ ...risk, detail: short(risk.detail), remedy: short(risk.remedy) }));
  changeCheck(tx, { risks, dueAtMs: Math.floor(tx.atMs) + EVERY_MS });
}
