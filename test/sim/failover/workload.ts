// The `--failover` workload: protects a volume or a group, plays the seed's scenario, and requires that protection returns.

import { NetworkTableCopy } from "../../../agent/network/table/table.ts";
import { createRoot } from "../../../manager/mechanisms/ca/authority.ts";
import { rootCaObject } from "../../../manager/mechanisms/ca/tokens.ts";
import { theCluster } from "../../../manager/persistence/store/lookups.ts";
import { defined } from "../../../proto/base/assert.ts";
import { OLDEST_LEVEL, firstReleaseOfLevel } from "../../../proto/model/levels.ts";
import { restoreHoldOf } from "../../../proto/model/restore.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import type { SimAgent } from "../agent.ts";
import { withBackups } from "../backups/world.ts";
import { Hosts } from "../hosts.ts";
import { WORKERS } from "../initial-objects.ts";
import { everySecond } from "../mixed/control/leader-calls.ts";
import { taskReporter } from "../mixed/control/task-reporter.ts";
import { Operators } from "../operators.ts";
import type { Workload, WorkloadDeps } from "../workload.ts";
import { FailoverChecks } from "./checks.ts";
import { Director, type Scenario } from "./director.ts";
import { GROUPS } from "./groups.ts";
import { Host } from "./host.ts";
import { KEEPERS } from "./keepers.ts";
import { Links } from "./links.ts";
import { OUTAGES } from "./outages.ts";
import { PLANNED } from "./planned.ts";
import { rebootHooks } from "./planned-operations.ts";
import { RACES } from "./races.ts";
import { randomFaults } from "./random-faults.ts";
import { STALE_MANAGERS } from "./stale-managers.ts";
import { type World, serviceSpec } from "./world.ts";

/** The order gives each its seed, which test/mutants/failover-mutants.ts refers to. */
const SCENARIOS = Object.entries({ ...OUTAGES, ...RACES, ...STALE_MANAGERS, ...KEEPERS, ...GROUPS, ...PLANNED });
/**
 * Of this many consecutive seeds, the first play the scenarios, and the rest have random faults. Every second cycle has a
 * group of volumes.
 */
const CYCLE = 50;
/** In these seeds, the workers run the preceding release, whose leases are not short. */
const PRECEDING_SEEDS = { first: 101, last: 100 + Object.keys({ ...OUTAGES, ...RACES, ...STALE_MANAGERS }).length };

export function failoverWorkload(deps: WorkloadDeps): Workload {
  const workers = new Map<string, Host>();
  const failovers = new FailoverChecks(deps, workers);
  const world: World = withBackups({
    ...deps,
    hosts: new Hosts(deps.fail),
    links: new Links(deps),
    failovers,
    workers,
  });
  // The worst case is a slow clock on the home, which is the first worker until a failover or a move.
  for (const id of WORKERS) workers.set(id, new Host(world, id, workers.size === 0 ? 0.95 : 1.05));
  const [title, scenario] = SCENARIOS[(deps.seed - 1) % CYCLE] ?? ["random faults", { play: randomFaults }];
  let agents: readonly SimAgent[] = [];
  return {
    faults: { managers: false, agents: false, tasks: false },
    managers: 3,
    remembersHosts: true,
    preparesAtOnce: true,
    hosts: world.hosts,
    volumeJobs: world.nodes,
    agentHooks: (nodeId) => [
      defined(workers.get(nodeId), nodeId).session.hooks(),
      taskReporter(world, { nodeId, table: new NetworkTableCopy() }),
      ...(title in PLANNED ? [rebootHooks()] : []),
    ],
    fill: async (store) => {
      const random = deps.fork();
      const rootCa = rootCaObject(await createRoot({ clock: new ManualClock(), random }), random);
      await Operators.createCluster(store, deps.clusterId);
      await store.update((tx) => {
        tx.clusters.update({ ...theCluster(tx), rootCa });
        // No client uses the registers here, and a restored state would wait for them.
        for (const { id } of tx.nodes.all()) if (id.startsWith("register")) tx.nodes.remove(id);
      });
    },
    look: (view) => failovers.look(view),
    afterEvent: () => {
      for (const agent of agents) workers.get(agent.nodeId)?.session.update(agent);
      failovers.afterEvent();
    },
    script: (stage) => {
      deps.trace(`scenario: ${title}`);
      agents = stage.agents;
      const director = new Director(world, stage);
      if (scenario.isPrecedingRelease ?? (deps.seed >= PRECEDING_SEEDS.first && deps.seed <= PRECEDING_SEEDS.last)) {
        for (const host of workers.values()) host.engineVersion = firstReleaseOfLevel(OLDEST_LEVEL);
        return play(director, { ...scenario, isGroup: false });
      }
      return play(director, { isGroup: (deps.seed - 1) % (2 * CYCLE) >= CYCLE, ...scenario });
    },
    act: () => Promise.resolve(),
    repair: () => Promise.resolve(),
    situations: () => failovers.situations,
  };
}

async function play(director: Director, scenario: Scenario): Promise<void> {
  const { failovers, fork } = director.world;
  everySecond(director.world, async ({ control, store }) => {
    if (restoreHoldOf(store.view())?.applying === false) await control.applyRestore({}, LOCAL);
  });
  director.heal();
  await director.wait(3_000);
  director.send((control) => control.createService({ spec: serviceSpec(scenario) }, LOCAL));
  await director.isProtected();
  await director.wait(fork().int(100, 10_000));
  await scenario.play(director, {
    home: director.host(failovers.homeId),
    standby: director.host(failovers.armedStandbyId),
  });
  director.heal();
  // A lease from before the faults ends first.
  await director.wait(15_000);
  await director.isProtected();
}
