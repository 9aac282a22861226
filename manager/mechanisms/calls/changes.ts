// Streams committed changes to one reader. The store never waits for a reader: one that falls too far behind is
// disconnected and must list again.

import { abortable } from "../../../proto/base/abort.ts";
import { exhausted } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { Store, StoreCommit } from "../../persistence/store/store.ts";

/** Maximum changes buffered for the reader. */
export const WAITING_MAX = 20_000;

/**
 * Yields everything committed after this call. Throws ResourceExhausted if the reader falls behind. The subscription
 * starts with the call, not the first pull, and ends with the loop or the signal.
 */
export function committedChanges(store: Store, signal: AbortSignal): AsyncGenerator<StoreCommit, void, undefined> {
  const waiting: StoreCommit[] = [];
  const notice = new Notifier();
  let count = 0;
  const unsubscribe = store.subscribe((commit) => {
    count += commit.events.length;
    if (count > WAITING_MAX) unsubscribe();
    else waiting.push(commit);
    notice.raise();
  });
  if (signal.aborted) unsubscribe();
  else signal.addEventListener("abort", unsubscribe, { once: true });
  const read = async function* (): AsyncGenerator<StoreCommit, void, undefined> {
    try {
      for (;;) {
        for (let commit = waiting.shift(); commit !== undefined; commit = waiting.shift()) {
          count -= commit.events.length;
          yield commit;
        }
        if (count > 0) throw exhausted("the watcher fell too far behind; list and watch again");
        await abortable(notice.wait(signal), signal);
      }
    } finally {
      unsubscribe();
      signal.removeEventListener("abort", unsubscribe);
    }
  };
  return read();
}
