// Creates a run's manager hosts, with random settings, the initial state and the checks that follow each write.

import type { HostProbe } from "../../manager/mechanisms/dispatcher/liveness/host-watch.ts";
import type { Store } from "../../manager/persistence/store/store.ts";
import { errorText } from "../../proto/base/errors.ts";
import { checkClusterInvariants } from "../support/clusters/cluster-invariants.ts";
import { createMachines } from "./admin.ts";
import type { SimCluster } from "./cluster.ts";
import { DrainChecks } from "./drain-checks.ts";
import { createBallast, createWorkers } from "./initial-objects.ts";
import { Machine } from "./machine.ts";
import type { SimProcess } from "./process.ts";
import { ServiceChecks } from "./service-checks.ts";

export function newMachines(
  cluster: SimCluster,
  options: { readonly hasBallast: boolean; readonly isDefaultWorkload: boolean },
): readonly Machine[] {
  const random = cluster.fork();
  const { managers } = cluster.workload;
  // Large objects make a snapshot span several chunks.
  const ballast = options.hasBallast && managers === undefined ? 8 : 0;
  const snapshotEveryMin = managers === undefined ? (ballast > 0 ? 60 : 5) : (cluster.workload.snapshotEvery ?? 400);
  const count = managers ?? [1, 2, 3, 3, 3, 4, 5][random.int(0, 7)] ?? 3;
  const world = {
    scheduler: cluster.scheduler,
    network: cluster.network,
    checks: cluster.checks,
    trace: (line: string) => cluster.trace(line),
    logger: (name: string) => cluster.logger(name),
    clusterId: cluster.id,
    snapshotEvery: snapshotEveryMin + Math.round(random.float() ** 2 * 60),
    keptEntries: random.int(0, 30),
    // A record may fill at most half a segment, and the largest change in these clusters is a few KiB.
    segmentBytes: 1_024 * (ballast > 0 || !options.isDefaultWorkload ? 256 : random.int(16, 64)),
    fill: async (store: Store) => {
      await cluster.registers.create(store);
      await createMachines(store, cluster.machines);
      await createWorkers(store);
      await cluster.workload.fill?.(store);
      for (let place = 0; place < ballast; place += 1) await createBallast(store, place);
    },
    onWrite: writeChecker(cluster),
    repositories: cluster.workload.repositories,
    hooks: cluster.workload.managerHooks ?? [],
    remembersHosts: cluster.workload.remembersHosts,
    probeHost:
      ({ clock }: SimProcess): HostProbe =>
      async (addr, { timeoutMs, signal }) => {
        const isSilent = cluster.agents.find(({ nodeId }) => nodeId === addr)?.isSilent === true;
        await clock.sleep(isSilent ? timeoutMs : 1, signal);
        return isSilent ? "silent" : "answered";
      },
  };
  return Array.from({ length: count }, (_, index) => {
    const pace = { rate: 0.95 + random.float() * 0.1, offsetMs: Math.round((random.float() - 0.5) * 4_000) };
    const machine = new Machine({ name: `m${index + 1}`, world, random: cluster.fork(), pace });
    machine.diskState.syncMs = random.float() < 0.2 ? 20 + random.float() * 130 : 0.3 + random.float() ** 2 * 15;
    return machine;
  });
}

function writeChecker({ checks, registers, workload }: SimCluster): (store: Store) => void {
  const serviceChecks = new ServiceChecks();
  const drainChecks = new DrainChecks();
  return (store) => {
    try {
      checkClusterInvariants(store.view());
      workload.look?.(store.view());
      const problem = serviceChecks.look(store.view()) ?? drainChecks.look(store.view());
      checks.check(problem === undefined, () => problem ?? "");
    } catch (error) {
      checks.fail(errorText(error));
    }
    const dropped = registers.findDropped(store.view());
    checks.check(
      dropped === undefined,
      () => `the swap to ${dropped ?? 0} took place, and its client was told that it did not`,
    );
  };
}
