// Suspends all users when a cluster is recovered. The recovered state may predate a user's removal, a rotation or the
// loss of a grant, so an admin must confirm each user. Temporary join tokens are revoked for the same reason,
// and nodes' recorded keys are dropped because they may predate a renewal.

import { defined } from "../../../proto/base/assert.ts";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { type StoreChange, StoreChange_Action, type StoreChanges } from "../../../proto/gen/control.ts";
import type { Meta } from "../../../proto/gen/objects.ts";
import { revoked } from "../../../proto/model/stored-join-token.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { withStoppedMaintenance, withoutPendingOrder } from "../maintenance/abandon.ts";
import type { LogStorage } from "../../persistence/replication/replicated-log-storage.ts";
import { loggedChanges } from "../../persistence/replication/storage/logged-changes.ts";
import { Store } from "../../persistence/store/store.ts";
import { isLease } from "../../mechanisms/volumes/failover/leases.ts";

/** For a restored backup, before it becomes the new cluster's log. */
export async function suspendRestoredUsers(draft: Store): Promise<void> {
  for (const user of suspendedUsers(draft)) await draft.update((tx) => tx.users.update(user));
}

/**
 * For a forced new cluster: the entries that suspend users, revoke tokens and withdraw orders in a stopped log. They
 * also end the volumes' leases, because the log may lack the entry that disarmed one, or that let its standby take
 * over.
 */
export async function revocationEntries(storage: LogStorage, atMs: UnixMs): Promise<readonly StoreChanges[]> {
  const store = new Store({ now: () => atMs });
  const snapshot = await storage.loadSnapshot();
  if (snapshot !== undefined) store.restore(snapshot.bytes, snapshot.meta.index);
  const range = { after: store.version, upTo: storage.lastIndex() };
  const entries = range.after < range.upTo ? loggedChanges(storage, range) : [];
  for (const { changes, index } of defined(entries, "the entries after the snapshot")) store.apply(changes, index);
  const touched = <T extends { readonly meta: Meta }>(object: T): T => ({
    ...object,
    meta: { ...object.meta, updatedAtMs: atMs },
  });
  const tokens = store
    .view()
    .joinTokens.all()
    .flatMap((token) => (token.revokedBy === "" ? [revoked(token, "a forced new cluster")] : []));
  const leases = store.view().volumeJobs.all().filter(isLease);
  const standbys = new Set(leases.map(({ nodeId }) => nodeId));
  const nodes = store
    .view()
    .nodes.all()
    .filter(({ certificate, hostOrder, id }) => (certificate ?? hostOrder) !== undefined || standbys.has(id))
    .map((node) => ({
      ...withoutPendingOrder(node),
      certificate: undefined,
      volumesUnreported: node.volumesUnreported || standbys.has(node.id),
    }));
  const clusters = withStoppedMaintenance(store.view(), "a new cluster was forced", atMs);
  const objects: readonly StoreChange["object"][] = [
    ...suspendedUsers(store).map((user) => ({ $case: "user", value: touched(user) }) as const),
    ...tokens.map((token) => ({ $case: "joinToken", value: touched(token) }) as const),
    ...clusters.map((cluster) => ({ $case: "cluster", value: touched(cluster) }) as const),
    ...nodes.map((node) => ({ $case: "node", value: touched(node) }) as const),
  ];
  const { needsLevel } = store;
  const changes: readonly StoreChange[] = [
    ...objects.map((object) => ({ action: StoreChange_Action.UPDATE, object })),
    ...leases.map((value) => ({ action: StoreChange_Action.REMOVE, object: { $case: "volumeJob", value } }) as const),
  ];
  return changes.map((change) => ({ changes: [change], atMs, needsLevel }));
}

/** Users whom an admin suspended stay as they are, so that confirming the others does not resume them. */
function suspendedUsers(store: Store): readonly NormalizedUser[] {
  const active = store
    .view()
    .users.all()
    .filter(({ suspended }) => !suspended);
  return active.map((user) => ({ ...user, suspended: true, unconfirmed: true }));
}
