// Writes the changes of expiries to the leader's audit log, because a stack expires without a call that could be
// audited.

import type { AuditEntry } from "../../../proto/gen/audit.ts";
import { hasExpired, printLifetime } from "../../../proto/model/service/expiry.ts";
import { splitAuthor } from "../../../proto/model/users/user.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { Store } from "../../persistence/store/store.ts";
import { aborted } from "../../../proto/base/abort.ts";

export type Audit = (entry: Pick<AuditEntry, "user" | "action" | "target" | "detail">) => void;

/** Resolves when the signal aborts. */
export async function auditExpiries(
  { audit, store }: { readonly store: Store; readonly audit?: Audit | undefined },
  signal: AbortSignal,
): Promise<void> {
  const unsubscribe = store.subscribe(({ author, events }) => {
    for (const event of events) {
      if (event.kind !== "expiration") continue;
      const detail = detailOf(event);
      const { user } = splitAuthor(author ?? event.object.author);
      if (detail !== undefined) audit?.({ action: "expiry", user, target: `stack ${event.object.stack}`, detail });
    }
  });
  await aborted(signal);
  unsubscribe();
}

function detailOf({ action, object, old }: StoreEvent & { readonly kind: "expiration" }): string | undefined {
  if (action === "remove") return hasExpired(object) ? undefined : "cleared";
  if (hasExpired(object)) return hasExpired(old) ? undefined : "expired";
  if (object.lifetimeMs === old?.lifetimeMs) return undefined;
  return object.lifetimeMs === 0 ? "paused" : `set to ${printLifetime(object.lifetimeMs)}`;
}
