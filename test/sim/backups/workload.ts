// The runs of `--volumes` that back up and restore volumes, under the faults and node changes of operators.ts.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { Hosts } from "../hosts.ts";
import { WORKERS } from "../initial-objects.ts";
import { Operators } from "../operators.ts";
import { tolerating } from "../users.ts";
import type { Workload, WorkloadDeps } from "../workload.ts";
import { unfinishedOperation } from "./checks.ts";
import { BackupCommands } from "./commands.ts";
import { SERVICES, SPARE_LABELS, createDestination, createRecovering } from "./initial-state.ts";
import { withBackups } from "./world.ts";

/** Long enough for three runs of a schedule. */
const FAULTS_MS = 170_000;

export function backupsWorkload(deps: WorkloadDeps): Workload {
  const { fail, fork, seed, trace } = deps;
  const random = fork();
  const hosts = new Hosts(fail);
  const world = withBackups({ ...deps, hosts });
  const { checks, nodes: volumeJobs, repository, situations } = world;
  const operators = new Operators({ random: fork(), hosts, trace });
  const commands = new BackupCommands(world);
  // No task starts on a node that has a stale copy of its volume.
  const removeStaleCopies = (view: ReadTx): void => {
    for (const { name, nodeId, stale } of view.volumes.all())
      if (stale && view.volumeJobs.byVolume(name).length === 0) volumeJobs.get(nodeId)?.copies.remove(name);
  };
  return {
    faultsMs: FAULTS_MS,
    faults: { managers: seed % 2 === 0, agents: false, tasks: true },
    // A single manager also begins a new term at each restart, and takes a third of the time to simulate.
    managers: seed % 4 === 2 ? 3 : 1,
    calmMs: 10_000,
    hosts,
    volumeJobs,
    repositories: (clock) => repository.client(clock),
    fill: async (store) => {
      await Operators.createCluster(store, deps.clusterId);
      await createDestination(store);
      await createRecovering(store, world, SERVICES);
    },
    disturb: (agents) => {
      if (random.float() < 0.5) operators.disturb(agents);
    },
    act: async ({ leading, store }) => {
      if (leading === undefined) return;
      if (random.float() < 0.1) removeStaleCopies(store.view());
      const run = (): Promise<void> => commands.run({ control: leading.control, view: store.view() });
      const changeNode = (): Promise<void> => operators.changeNode(store, SPARE_LABELS);
      await Promise.all([run, random.float() < 0.15 ? changeNode : run].map(tolerating));
    },
    look: (view) => {
      checks.look(view);
      repository.look(view);
    },
    // The services are left alone, because they must return to their scale by themselves.
    repair: async (store) => {
      for (const id of WORKERS)
        await operators.updateNode(store, id, { labels: SPARE_LABELS, availability: NodeSpec_Availability.ACTIVE });
      removeStaleCopies(store.view());
    },
    restProblem: unfinishedOperation,
    situations: () => situations,
  };
}
