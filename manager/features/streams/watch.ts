// Watches the cluster: optionally the existing objects, then every committed change of the requested kinds.

import type { Clock } from "../../../proto/base/clock.ts";
import { StoreChange, type WatchMessage, type WatchRequest } from "../../../proto/gen/control.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { batchesOf } from "../../../proto/rpc/pages.ts";
import { type StoreEvent, changeOf, createdEvent } from "../../persistence/store/events.ts";
import { KINDS, KIND_NAMES, type Kind, type Objects } from "../../persistence/store/kinds.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { committedChanges } from "../../mechanisms/calls/changes.ts";
import { coalescedChanges } from "../../mechanisms/calls/coalesced-changes.ts";
import { isHidden, redactFor } from "../../mechanisms/calls/redact.ts";
import { invalidField, fieldError } from "../../mechanisms/validation/fields.ts";

interface WatchDeps {
  readonly clock: Clock;
  readonly store: Store;
  /** Replaces the changes by those that the caller may know of. */
  readonly select?: (events: readonly StoreEvent[]) => readonly StoreEvent[];
}

const COALESCE_MS_MAX = 60_000;

/**
 * With `include_present`, existing objects are sent first as created, followed by an empty message. Throws
 * ResourceExhausted if the reader falls too far behind, and it must then list and watch again.
 */
export async function* watch(
  { clock, store, select = (events) => events }: WatchDeps,
  request: WatchRequest,
  context: CallContext,
): AsyncGenerator<WatchMessage, void, undefined> {
  const wants = selection(request);
  const pages = (events: readonly StoreEvent[]): Iterable<readonly StoreChange[]> =>
    batchesOf(
      select(events)
        .values()
        .filter(wants)
        .map((event) => changeFor(context, event)),
      StoreChange,
    );
  const { coalesceMs = 0 } = request;
  if (coalesceMs > COALESCE_MS_MAX)
    throw invalidField({ path: "coalesceMs", value: `${coalesceMs}` }, `the maximum is ${COALESCE_MS_MAX}`);
  const later =
    coalesceMs === 0
      ? committedChanges(store, context.signal)
      : coalescedChanges({ clock, store, wants, delayMaxMs: coalesceMs }, context.signal);
  const view = store.view();
  const present = request.includePresent ? presentOf(view) : [];
  const { version } = view;
  for (const changes of pages(present)) yield { changes, version };
  if (request.includePresent) yield { changes: [], version };
  for await (const commit of later) {
    for (const changes of pages(commit.events)) yield { changes, version: commit.version };
  }
}

function selection({ kinds, serviceId }: WatchRequest): (event: StoreEvent) => boolean {
  if (kinds.length > KIND_NAMES.length)
    throw fieldError("kinds", `too many kinds (${kinds.length}): the maximum is ${KIND_NAMES.length}`);
  kinds.forEach((kind, index) => {
    if (!KIND_NAMES.some((known) => known === kind))
      throw invalidField({ path: `kinds[${index}]`, value: kind }, `it must be one of ${KIND_NAMES.join(", ")}`);
  });
  return ({ kind, object }) => {
    if (isHidden({ kind, object })) return false;
    if (kinds.length > 0 && !kinds.includes(kind)) return false;
    return serviceId === "" || serviceOf(kind, object) === serviceId;
  };
}

function serviceOf<K extends Kind>(kind: K, object: Objects[K]): string | undefined {
  return KINDS[kind].serviceId?.(object);
}

function presentOf(view: ReadTx): readonly StoreEvent[] {
  return KIND_NAMES.flatMap((kind) => view[`${kind}s` as const].all().map((object) => createdEvent(kind, object)));
}

function changeFor(context: CallContext, event: StoreEvent): StoreChange {
  const shown = redactFor(context, event.kind, event.object);
  return changeOf(shown === event.object ? event : ({ ...event, object: shown } as StoreEvent));
}
