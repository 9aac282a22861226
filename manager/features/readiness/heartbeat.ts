// Calls the heartbeat URL every minute, so that an outside monitor notices a cluster that can send no alert.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Alerts } from "../alerts/alerts.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import type { Store } from "../../persistence/store/store.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { changeCheck, storedCheck } from "./stored.ts";

export interface HeartbeatDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly log: Pick<GroupLog, "readBarrier">;
  readonly alerts?: Alerts | undefined;
}

const EVERY_MS = 60_000;

export function sendHeartbeats(deps: HeartbeatDeps, signal: AbortSignal): Promise<void> {
  const { alerts, clock, log, logger, store } = deps;
  const loop = new WorkerLoop(deps);
  const step = async (stop: AbortSignal): Promise<void> => {
    const { heartbeatCaPem: caPem, heartbeatUrl: url } = storedCheck(store.view());
    if (url === "" || alerts === undefined) return;
    const nextMs = clock.monotonicMs() + EVERY_MS;
    try {
      // A leader that was cut off does not know it yet, so it confirms its quorum before it tells the monitor that all
      // is well.
      await log.readBarrier(stop);
      const heartbeatError = await alerts.heartbeat({ caPem, url }, stop);
      await store.update((tx) => {
        if (storedCheck(tx).heartbeatUrl === url) changeCheck(tx, { heartbeatError });
      });
    } catch (error) {
      if (stop.aborted || !isSwarmError(error)) throw error;
      logger.warn("failed to send or record the heartbeat", { error: error.message });
    }
    loop.wakeWithin(Math.max(0, nextMs - clock.monotonicMs()));
  };
  return loop.run(signal, {
    onCommit: (events) => {
      for (const { kind, object, old } of events)
        if (
          kind === "clusterCheck" &&
          (old?.heartbeatUrl !== object.heartbeatUrl || old.heartbeatCaPem !== object.heartbeatCaPem)
        )
          loop.wake();
    },
    step,
  });
}
