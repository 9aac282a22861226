// Backups, retention, restores and restore tests of the stack's volumes, and in some runs the end of a recovery.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { VolumeRestore_Phase as Phase } from "../../../proto/gen/backups.ts";
import { RestoreTestRequest } from "../../../proto/gen/restore-tests.ts";
import { isAwaited, recoveryOf } from "../../../proto/model/recovery.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { unfinishedOperation } from "../backups/checks.ts";
import { BackupCommands } from "../backups/commands.ts";
import { DESTINATION, SERVICES, createDestination, createRecovering, scheduleOf } from "../backups/initial-state.ts";
import { pick } from "../updates/specs.ts";
import type { Command, Feature, World } from "./feature.ts";
import { VOLUMES } from "./stack.ts";

export function backups(world: World): Feature {
  const { checks, fork, repository, seed, situations } = world;
  const random = fork();
  const commands = new BackupCommands(world);
  const draw = (): { readonly volume: string; readonly destination: string } => ({
    volume: pick(random, VOLUMES.slice(0, 2)),
    destination: DESTINATION,
  });
  const backUp: Command = ({ control }) => control.startBackup({ ...draw(), nodeRef: "" }, LOCAL);
  const restore: Command = (leader) =>
    repository.list().length === 0 ? backUp(leader) : commands.restore(leader.control, draw().volume);
  const cancel: Command = ({ control, store }) => commands.cancel({ control, view: store.view() });
  const test: Command = ({ control }) =>
    control.startRestoreTest(RestoreTestRequest.create({ ...draw(), spec: {} }), LOCAL);
  const isIn = (phase: Phase) => (view: ReadTx) => view.volumeRestores.all().some((each) => each.phase === phase);
  return {
    fill: async (store) => {
      await createDestination(store);
      if (seed % 5 === 0) await createRecovering(store, world, SERVICES.slice(-1));
    },
    configure: (spec) => {
      const volume = spec.task.container.mounts.find(({ readOnly }) => !readOnly)?.source;
      return volume === undefined
        ? spec
        : { ...spec, backups: { schedules: [scheduleOf({ volume, cron: "* * * * *" })] } };
    },
    commands: [backUp, restore, restore, restore, restore, restore, cancel, test],
    restored: (view) => checks.stateRestored(view, world.writes),
    look: (view) => checks.look(view),
    restProblem: unfinishedOperation,
    situations: () => ({
      "backups removed by retention": situations["backups removed by retention"],
      "tasks started on restored data": situations["tasks started on restored data"],
    }),
    phases: {
      "backup: running": (view) => view.backupStates.all().some(({ startedAtMs }) => startedAtMs !== 0),
      "backup: retention": (view) => view.backupStates.all().some(({ needsCleanup }) => needsCleanup),
      "restore: downloading": isIn(Phase.DOWNLOADING),
      "restore: installing": isIn(Phase.INSTALLING),
      "restore test: running": (view) => view.restoreTests.all().some(({ running }) => running !== undefined),
      "recovery: awaiting a volume": (view) => recoveryOf(view)?.volumes.some(isAwaited) === true,
    },
  };
}
