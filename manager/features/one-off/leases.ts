// Removes the job of a `service run` once its client or its service is gone. Leases are not stored: a new leader gives
// every job a full one.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import { unlessCode } from "../../../proto/base/errors.ts";
import type { StallSource } from "../../operations/stall-clock.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import type { Store } from "../../persistence/store/store.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";

const LEASE_MS = 45_000;
/** A closed connection may also mean that the manager between the client and the leader is restarting. */
const RECONNECT_MS = 10_000;
const CHECK_MS = 1_000;

interface LeaseDeps {
  readonly clock: Clock;
  readonly stallClock: StallSource;
  readonly store: Store;
}

export class RunLeases {
  readonly #deps: LeaseDeps;
  /** By job ID. */
  readonly #leases = new Map<string, { fromMs: UnixMs; limitMs: number }>();

  constructor(deps: LeaseDeps) {
    this.#deps = deps;
  }

  /** Returns a function to call if the client's connection closes. A later renewal makes it ineffective. */
  renew(jobId: string): () => void {
    const { clock, store } = this.#deps;
    const lease = { fromMs: clock.now(), limitMs: LEASE_MS };
    if (liveService(store.view(), jobId) !== undefined) this.#leases.set(jobId, lease);
    return () => {
      lease.fromMs = clock.now();
      lease.limitMs = RECONNECT_MS;
    };
  }

  run(signal: AbortSignal): Promise<void> {
    const loop = new WorkerLoop(this.#deps);
    return loop.run(signal, { kinds: ["service"], step: () => this.#removeAbandoned(loop) });
  }

  async #removeAbandoned(loop: WorkerLoop): Promise<void> {
    const { clock, stallClock, store } = this.#deps;
    for (const id of this.#leases.keys()) if (liveService(store.view(), id) === undefined) this.#leases.delete(id);
    for (const { id, spec } of store.view().services.byState("one-off")) {
      loop.wakeWithin(CHECK_MS);
      if (!this.#leases.has(id)) this.renew(id);
      const lease = this.#leases.get(id);
      const stalls = stallClock.read(clock.now());
      const hasClient = lease !== undefined && stalls.now < stalls.deadline(lease);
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
}
