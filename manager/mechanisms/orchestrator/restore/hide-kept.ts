// Hides the tasks that a restore keeps from a pass. The pass then works towards the backup as usual and cannot stop a
// kept task. The tasks that it creates are held back by placement/state-restore-gate.ts.

import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import type { Pass } from "../../passes/pass.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";

export function hidingKeptTasks(pass: Pass): Pass {
  if (pass.seesKeptTasks === true) return pass;
  return {
    name: pass.name,
    ...(pass.carriesOn === true ? { carriesOn: true } : {}),
    observe: (event) => {
      if (event.kind !== "task" || event.object.kept === undefined) pass.observe(event);
    },
    run: (tx, ...run) => pass.run(restoreHoldOf(tx) === undefined ? tx : withoutKept(tx), ...run),
  };
}

function withoutKept(tx: WriteTx): WriteTx {
  const shown = (list: readonly NormalizedTask[]): readonly NormalizedTask[] =>
    list.filter(({ kept }) => kept === undefined);
  const tasks: WriteTx["tasks"] = {
    ...tx.tasks,
    get: (id) => (tx.tasks.get(id)?.kept === undefined ? tx.tasks.get(id) : undefined),
    all: () => shown(tx.tasks.all()),
    byService: (id) => shown(tx.tasks.byService(id)),
    byNode: (id) => shown(tx.tasks.byNode(id)),
    byNetwork: (id) => shown(tx.tasks.byNetwork(id)),
    bySlot: (slot) => shown(tx.tasks.bySlot(slot)),
  };
  // Inherit instead of copying, because a transaction's counters keep changing.
  return Object.create(tx, { tasks: { value: tasks } }) as WriteTx;
}
