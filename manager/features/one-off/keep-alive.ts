// Removes the job of a `service run` once its client or its service is gone. The clients' deadlines are not stored, so a
// new leader gives every job a full period.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { TermState } from "../../mechanisms/registration/term-state.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { unlessCode } from "../../../proto/base/errors.ts";
import type { StallSource } from "../../operations/stall-clock.ts";

const KEEP_ALIVE_MS = 45_000;
/** A closed connection may also mean that the manager between the client and the leader is restarting. */
const RECONNECT_MS = 10_000;
const CHECK_MS = 1_000;

export interface KeepAliveDeps {
  readonly clock: Clock;
  readonly store: Store;
  readonly termState: TermState;
}

export interface RemovalDeps extends KeepAliveDeps {
  readonly stallClock: StallSource;
}

class ClientDeadlines {
  readonly byJobId = new Map<string, { fromMs: UnixMs; limitMs: number }>();
}

/** Returns a function to call if the client's connection closes. A later renewal makes it ineffective. */
export function keepAlive({ clock, store, termState }: KeepAliveDeps, jobId: string): () => void {
  const deadline = { fromMs: clock.now(), limitMs: KEEP_ALIVE_MS };
  if (liveService(store.view(), jobId) !== undefined) termState.of(ClientDeadlines).byJobId.set(jobId, deadline);
  return () => {
    deadline.fromMs = clock.now();
    deadline.limitMs = RECONNECT_MS;
  };
}

export function removeAbandonedRuns(deps: RemovalDeps, signal: AbortSignal): Promise<void> {
  const loop = new WorkerLoop(deps);
  return loop.run(signal, { kinds: ["service"], step: () => removeAbandoned(deps, loop) });
}

async function removeAbandoned(deps: RemovalDeps, loop: WorkerLoop): Promise<void> {
  const { clock, stallClock, store, termState } = deps;
  const deadlines = termState.of(ClientDeadlines).byJobId;
  for (const id of deadlines.keys()) if (liveService(store.view(), id) === undefined) deadlines.delete(id);
  for (const { id, spec } of store.view().services.byState("one-off")) {
    loop.wakeWithin(CHECK_MS);
    if (!deadlines.has(id)) keepAlive(deps, id);
    const deadline = deadlines.get(id);
    const stalls = stallClock.read(clock.now());
    const hasClient = deadline !== undefined && stalls.now < stalls.deadline(deadline);
    if (hasClient && liveService(store.view(), spec.task.oneOff?.serviceId ?? "") !== undefined) continue;
    await store
      .update((tx) => {
        const job = liveService(tx, id);
        if (job !== undefined) tx.services.update({ ...job, pendingDelete: true });
      })
      // The next check retries it.
      .catch(unlessCode("Unavailable", "NotLeader", "Internal", "ResourceExhausted"));
  }
}
