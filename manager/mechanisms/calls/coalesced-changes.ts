// Streams the last change of each object to a reader that needs only the current state. Such readers share a rate
// limit, so that their number hardly affects the leader: a single change is sent at once, and many are sent later.

import type { Clock } from "../../../proto/base/clock.ts";
import { exhausted } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { StoreCommit, StoreEvent } from "../../persistence/store/events.ts";
import { KIND_NAMES } from "../../persistence/store/kinds.ts";
import type { Store } from "../../persistence/store/store.ts";
import { WAITING_MAX } from "./changes.ts";

/** The pause after sending, per change and reader. Masking and encoding a change takes a few percent of it. */
const PAUSE_PER_CHANGE_MS = 4;
const PAUSE_MIN_MS = 50;

const readers = new WeakMap<Store, Set<Notifier>>();

export interface CoalesceOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly wants: (event: StoreEvent) => boolean;
  readonly delayMaxMs: number;
}

/** Like `committedChanges`, but each result combines the commits since the previous one. */
export function coalescedChanges(
  { clock, delayMaxMs, store, wants }: CoalesceOptions,
  signal: AbortSignal,
): AsyncGenerator<Pick<StoreCommit, "events" | "version">, void, undefined> {
  // Every commit passes through here for each reader, so no combined key is built.
  const waiting = new Map(KIND_NAMES.map((kind) => [kind, new Map<string, StoreEvent>()]));
  let count = 0;
  const notice = new Notifier();
  const all = readers.getOrInsert(store, new Set()).add(notice);
  let version = 0;
  const unsubscribe = store.subscribe((commit) => {
    ({ version } = commit);
    for (const event of commit.events) {
      const ofKind = waiting.get(event.kind);
      if (ofKind === undefined || !wants(event)) continue;
      const before = ofKind.size;
      count += ofKind.set(event.object.id, event).size - before;
    }
    if (count > WAITING_MAX) stop();
    if (count > 0) notice.raise();
  });
  const stop = (): void => {
    unsubscribe();
    all.delete(notice);
    signal.removeEventListener("abort", stop);
  };
  if (signal.aborted) stop();
  else signal.addEventListener("abort", stop, { once: true });
  return (async function* () {
    try {
      for (;;) {
        await notice.wait(signal);
        if (count > WAITING_MAX) throw exhausted("the watcher fell too far behind; list and watch again");
        const events = [...waiting.values()].flatMap((ofKind) => [...ofKind.values()]);
        for (const ofKind of waiting.values()) ofKind.clear();
        count = 0;
        yield { events, version };
        const pauseMs = Math.max(PAUSE_MIN_MS, events.length * all.size * PAUSE_PER_CHANGE_MS);
        await clock.sleep(Math.min(delayMaxMs, pauseMs), signal);
      }
    } finally {
      stop();
    }
  })();
}
