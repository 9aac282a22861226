// Writes the purges that no call has requested to the leader's audit log.

import { aborted } from "../../../proto/base/abort.ts";
import type { NormalizedTrashItem } from "../../../proto/model/trash.ts";
import type { Audit } from "../../lifecycle/stacks/expiry-audit.ts";
import { isVolumeItem, kindOf } from "../../mechanisms/trash/items.ts";
import type { Store } from "../../persistence/store/store.ts";
import { LEADER_AUTHOR } from "../../persistence/store/tx.ts";

export interface AuditDeps {
  readonly store: Store;
  readonly audit?: Audit | undefined;
}

/** Resolves when the signal aborts. */
export async function auditPurges({ audit, store }: AuditDeps, signal: AbortSignal): Promise<void> {
  const unsubscribe = store.subscribe(({ author, events }) => {
    for (const { kind, object, old } of author === undefined ? events : [])
      if (kind === "trashItem" && object.isPurging && old?.isPurging === false) {
        const detail = `${kindOf(object)}, ${causeOf(object)}`;
        audit?.({ action: "purge", user: LEADER_AUTHOR, target: `trash ${object.name}`, detail });
      }
  });
  await aborted(signal);
  unsubscribe();
}

function causeOf(item: NormalizedTrashItem): string {
  if (!isVolumeItem(item)) return "expired";
  const { hostname, supersededBy } = item.content.value;
  if (item.isPurgedEarly) return `early, because the disk of ${hostname} is nearly full`;
  return supersededBy === "" ? "expired" : "a replica of restored data";
}
