// Keeps one volume job for each scratch copy of a `service run --at`, for as long as the run exists.

import { unlessCode } from "../../../../proto/base/errors.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { type NewJob, createJob } from "../../../mechanisms/volumes/jobs.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { WorkerLoop } from "../../../persistence/store/worker-loop.ts";

const RETRY_MS = 1_000;
const WRITES_MAX = 50;

export function keepScratchJobs(
  deps: { readonly clock: Clock; readonly store: Store },
  signal: AbortSignal,
): Promise<void> {
  const loop = new WorkerLoop(deps);
  const step = async (): Promise<void> => {
    const { missing, surplus } = changesOf(deps.store.view());
    if (missing.length + surplus.length === 0) return;
    loop.wakeWithin(RETRY_MS);
    await deps.store
      .update((tx) => {
        const due = changesOf(tx);
        for (const id of due.surplus.slice(0, WRITES_MAX)) tx.volumeJobs.remove(id);
        for (const job of due.missing.slice(0, WRITES_MAX)) createJob(tx, job);
      })
      // The next step retries it.
      .catch(unlessCode("Unavailable", "NotLeader", "Internal", "ResourceExhausted"));
  };
  return loop.run(signal, { kinds: ["service"], step });
}

function changesOf(view: ReadTx): { readonly missing: readonly NewJob[]; readonly surplus: readonly string[] } {
  const runs = view.services.byState("one-off").filter(({ pendingDelete }) => !pendingDelete);
  const desired = runs.flatMap(({ id: ownerId, spec }): readonly NewJob[] => {
    const { copies = [], nodeId = "" } = spec.task.oneOff?.scratch ?? {};
    return copies.map((value) => {
      return { id: value.stagedId, ownerId, nodeId, volume: value.volume, work: { $case: "scratch", value } };
    });
  });
  const ids = new Set(desired.map(({ id }) => id));
  return {
    missing: desired.filter(({ id }) => view.volumeJobs.get(id) === undefined),
    surplus: view.volumeJobs.all().flatMap(({ id, work }) => (work?.$case === "scratch" && !ids.has(id) ? id : [])),
  };
}
