// The `--mixed` workload, which runs all features together on the same services.

import { defined } from "../../../proto/base/assert.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { withBackups } from "../backups/world.ts";
import { Hosts } from "../hosts.ts";
import type { Running } from "../machine.ts";
import { Operators } from "../operators.ts";
import { Containers, type Moment } from "../updates/containers.ts";
import { pick } from "../updates/specs.ts";
import type { Workload, WorkloadDeps } from "../workload.ts";
import type { Command } from "./feature.ts";
import { createFeatures } from "./features.ts";
import { PassCounter } from "./passes.ts";
import { PhaseTracker } from "./phases.ts";
import { WriteChecks } from "./write-checks.ts";

const FAULTS_MS = 120_000;
/** The probability that a feature sends a command, about every two seconds. */
const COMMAND_RATE = 0.2;
/** Several times as many as a run needs. Passes that undo each other's changes use almost no simulated time. */
const COMMITS_MAX = 5_000;

export function mixedWorkload(deps: WorkloadDeps): Workload {
  const { clusterId, fail, fork, machines, seed, trace } = deps;
  const random = fork();
  const now = (): Moment => ({ atMs: deps.scheduler.nowMs, elections: deps.elections() });
  const containers = new Containers(now);
  const hosts = new Hosts(fail, containers);
  const world = withBackups({ ...deps, containers, hosts, now, writes: new WriteChecks(hosts, fail) });
  const passes = new PassCounter();
  const features = createFeatures(world);
  const phases = new PhaseTracker(world, features);
  const repairs = new Set(features.flatMap(({ repair }) => repair ?? []));
  let commits = 0;
  let version = 0;
  const traceRejection = (error: unknown): void => {
    if (!(error instanceof SwarmError)) throw error;
    trace(`a command fails: ${error.message}`);
  };
  return {
    faultsMs: FAULTS_MS,
    faults: { managers: seed % 8 < 2, agents: false, tasks: false },
    // A single manager loses as much state in a restart as three do in an election, and is cheaper to simulate.
    managers: seed % 4 === 0 ? 3 : 1,
    snapshotEvery: 30,
    preparesAtOnce: true,
    calmMs: 15_000,
    hosts,
    volumeJobs: world.nodes,
    repositories: (clock) => world.repository.client(clock),
    logger: (logger) => passes.watch(logger),
    agentHooks: (nodeId) => features.flatMap(({ agent }) => agent?.(nodeId) ?? []),
    managerHooks: features.flatMap(({ manager }) => manager ?? []),
    isRetrying: (view) => features.some(({ isRetrying }) => isRetrying?.(view)),
    fill: async (store) => {
      await Operators.createCluster(store, clusterId);
      for (const { fill } of features) await fill?.(store);
    },
    disturb: (agents) => {
      for (const { disturb } of features) disturb?.(agents);
    },
    act: async (running) => {
      const isQuiet = features.some(({ needsQuiet }) => needsQuiet?.());
      const due = features.flatMap(({ commands }) =>
        !isQuiet && commands !== undefined && random.float() < COMMAND_RATE ? [pick(random, commands)] : [],
      );
      due.push(...features.flatMap(({ react }) => react ?? []));
      await Promise.all(due.map((command) => send(command, running).catch(traceRejection)));
    },
    look: (view) => {
      if (view.version <= version) return;
      version = view.version;
      if ((commits += 1) > COMMITS_MAX) fail("the managers do not stop writing");
      for (const { look } of features) look?.(view);
      phases.look(view);
    },
    repair: async (store) => {
      const running = defined(machines.find((each) => each.running?.store === store)?.running, "the leader");
      for (const repair of repairs) {
        await send(repair, running);
        repairs.delete(repair);
      }
    },
    restProblem: (view) => features.map(({ restProblem }) => restProblem?.(view)).find(Boolean),
    situations: () =>
      Object.fromEntries([...features, phases, passes].flatMap((each) => Object.entries(each.situations?.() ?? {}))),
  };
}

async function send(command: Command, running: Running): Promise<void> {
  if (running.leading === undefined) throw new SwarmError("NotLeader", "the manager does not lead yet");
  await command({ running, control: running.leading.control, store: running.store });
}
