// Loses every manager, and restores the cluster's state from a backup while the workers keep running.

import { encodeBackup } from "../../../manager/features/state-backup/format.ts";
import { restoreGroup } from "../../../manager/features/state-backup/restore.ts";
import { defined } from "../../../proto/base/assert.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { newRequest } from "../mixed/control/identity.ts";
import type { World } from "./world.ts";

/** Returns the function that restores the backup, or undefined without a leader. */
export function backUp({
  admin,
  clusterId,
  failovers,
  fork,
  machines,
  trace,
}: World): (() => Promise<void>) | undefined {
  const leader = admin().leader();
  if (leader === undefined) return undefined;
  const state = [...leader.store.save()];
  const { clock } = leader.process;
  const machine = defined(machines[0], "a manager");
  return async () => {
    trace("every manager is lost, and the backup is restored");
    // The checks rely on growing versions, so the new log begins after the lost one.
    const header = { clusterId, index: failovers.version + 1_000, createdAtMs: clock.now() };
    const backup = ReadableStream.from(encodeBackup(header, state));
    const { draft } = await restoreGroup(
      { clock, random: fork(), advertiseAddr: machine.addr },
      { backup, nodeId: machine.name, csrPem: newRequest().toString(), availability: NodeSpec_Availability.DRAIN },
    );
    admin().restore(machine, draft);
    for (const each of machines) admin().want(each);
  };
}
