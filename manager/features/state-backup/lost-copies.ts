// Makes tasks wait for the per-node volumes that have a backup, after a restore of the state. Such copies have no home,
// so nothing else would remember them once their nodes are removed.

import { RecoveredVolume, RecoveredVolume_State as State, Recovery } from "../../../proto/gen/recovery.ts";
import { isAwaited, recoveryOf } from "../../../proto/model/recovery.ts";
import { isOnHost } from "../../../proto/model/volume/host-path.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { ownersOf } from "../../mechanisms/volumes/backups/users.ts";
import { hostOf, isHome } from "../../mechanisms/volumes/copies.ts";
import { whyBlocked } from "../../mechanisms/volumes/epochs/blocked.ts";
import { setRecovery } from "../../mechanisms/volumes/recovery/pass.ts";
import { becomes } from "../../mechanisms/volumes/recovery/step.ts";
import { VOLUMES_MAX, perNodeMountsOf } from "./recovery/volumes.ts";

/** The recovery pass ends each wait once the copy's host reports it, or it is restored. */
export function awaitPerNodeCopies(draft: Store): Promise<void> {
  return draft.update((tx) => {
    const recovery = recoveryOf(tx) ?? Recovery.create();
    const earlier = recovery.volumes.filter(isAwaited);
    const added = copiesWithBackups(tx).filter(
      (volume) => !earlier.some(({ hostname, name }) => name === volume.name && hostname === volume.hostname),
    );
    if (added.length === 0) return;
    const volumes = [...earlier, ...added].slice(0, VOLUMES_MAX);
    // A new `startedAtMs` keeps earlier volume restores from counting for this wait. It would also reopen the period in
    // which a new node inherits the labels of a lost one with its host name, so the lost nodes are forgotten.
    setRecovery(tx, { ...recovery, startedAtMs: tx.atMs, lostNodes: [], serviceIds: [], volumes });
  });
}

/** A schedule counts too, because it may have run since the state was saved. */
function copiesWithBackups(view: ReadTx): readonly RecoveredVolume[] {
  const states = view.backupStates.all().filter(({ dueAtMs, succeededAtMs }) => succeededAtMs > 0 || dueAtMs > 0);
  return [...new Set(states.map(({ volume }) => volume))]
    .filter((name) => perNodeMountsOf(view, name).some(({ readOnly }) => !readOnly))
    .flatMap((name) => view.volumes.byName(name))
    .filter(
      (copy) => copy.hasData && !copy.stale && !copy.shared && !isOnHost(copy) && whyBlocked(view, copy) === undefined,
    )
    .filter((copy) => !isHome(copy) || ownersOf(view, copy.name).length === 0)
    .map((copy) => {
      const [name, hostname] = [copy.name, hostOf(view, copy)];
      const advice = `its node has not reported it: if it is lost, run "tsswarm volume restore ${name} --node NODE", or give up the remaining copies with "tsswarm system restore --rebuild --skip ${name}"`;
      return becomes(RecoveredVolume.create({ name, hostname }), State.FAILED, advice);
    });
}
