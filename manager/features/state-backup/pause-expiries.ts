// Stops all expiries in a state that may be outdated, because a stack may have been renewed or made permanent since.

import { ExpiryState } from "../../../proto/model/service/expiry.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";

const RETRY_MS = 50;

export async function pauseExpiries(store: Store): Promise<void> {
  for (const { id } of store.view().expirations.all())
    await store.update((tx) => {
      const expiry = tx.expirations.get(id);
      if (expiry === undefined) return;
      const lifetimeBeforeMs = expiry.lifetimeBeforeMs === undefined ? undefined : 0;
      tx.expirations.update({ ...expiry, state: ExpiryState.COUNTING, lifetimeMs: 0, lifetimeBeforeMs });
    });
  for (const { id } of store
    .view()
    .volumes.all()
    .filter(({ expiryId }) => expiryId !== undefined))
    await store.update((tx) => {
      const copy = tx.volumes.get(id);
      if (copy !== undefined) tx.volumes.update({ ...copy, expiryId: undefined });
    });
}

export function pauseExpiriesAsLeader(
  { clock, log, store }: { readonly clock: Clock; readonly log: GroupLog; readonly store: Store },
  signal: AbortSignal,
): Promise<void> {
  return retry({ clock, signal, delay: RETRY_MS }, () => log.readBarrier(signal).then(() => pauseExpiries(store)));
}
