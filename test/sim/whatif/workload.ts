// The `--whatif` workload: asks the leader what a failure would do, causes it, and requires the same findings.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { DESTINATION, createDestination } from "../backups/initial-state.ts";
import { withBackups } from "../backups/world.ts";
import { Hosts, dataOf } from "../hosts.ts";
import { Operators } from "../operators.ts";
import { pick } from "../updates/specs.ts";
import type { Workload, WorkloadDeps } from "../workload.ts";
import { Experiment } from "./experiment.ts";
import { differences, findingsOf } from "./findings.ts";
import { type SimNode, drawNodes, drawServices, storeNodes } from "./layout.ts";
import { observeCut, uses } from "./observe.ts";
import { observeRecovery, predictedRecovery } from "./recovery.ts";

const SITUATIONS = [
  "quorum degraded",
  "quorum lost",
  "service recovers",
  "service degraded",
  "service lost",
  "service lacks capacity",
  "volume degraded",
  "volume lost with a replica",
  "volume lost with a backup",
  "volume lost with no copy",
  "volume starts empty",
  "volume returns by failover",
  "volume returns by restore",
  "node already down",
];

export function whatIfWorkload(deps: WorkloadDeps): Workload {
  const random = deps.fork();
  const nodes = drawNodes(random);
  const world = withBackups(
    { ...deps, hosts: new Hosts(deps.fail) },
    nodes.map(({ id }) => id),
  );
  const seen: string[] = [];
  return {
    faults: { managers: false, agents: false, tasks: false },
    managers: nodes.filter(({ isManager }) => isManager).length,
    managersHaveAgents: true,
    workers: nodes.flatMap(({ id, isManager }) => (isManager ? [] : id)),
    preparesAtOnce: true,
    hosts: world.hosts,
    volumeJobs: world.nodes,
    repositories: (clock) => world.repository.client(clock),
    fill: async (store) => {
      await Operators.createCluster(store, deps.clusterId);
      await createDestination(store);
      await storeNodes(store, nodes);
    },
    look: (view) => world.checks.look(view),
    script: async (stage) => {
      const experiment = new Experiment(world, stage);
      await deploy(experiment, random);
      seen.push(...(await compare(experiment, nodes, random)));
      if (experiment.hasLeader() && random.float() < 0.5)
        seen.push("node already down", ...(await compare(experiment, nodes, random)));
    },
    act: () => Promise.resolve(),
    repair: () => Promise.resolve(),
    situations: () => Object.fromEntries(SITUATIONS.map((name) => [name, seen.filter((each) => each === name).length])),
  };
}

async function deploy(experiment: Experiment, random: Random): Promise<void> {
  await experiment.settle();
  for (const spec of drawServices(random)) {
    const create = (constraints: readonly string[]): Promise<unknown> => {
      const task = { ...spec.task, placement: { ...spec.task.placement, constraints } };
      return experiment.call((control) => control.createService({ spec: { ...spec, task } }, LOCAL));
    };
    // The constraints may leave too few nodes for a volume's replicas.
    await create(spec.task.placement.constraints).catch((error: unknown) => {
      if (!isSwarmError(error, "FailedPrecondition")) throw error;
      return create([]);
    });
  }
  await experiment.settle();
  for (const { isShared, name: volume } of experiment.running().flatMap(dataOf))
    if (!isShared && random.float() < 0.6)
      await experiment.call((control) => control.startBackup({ volume, destination: DESTINATION, nodeRef: "" }, LOCAL));
  await experiment.settle();
}

/** Predicts and cuts one node, two nodes or a zone. Returns the situations that occurred. */
async function compare(experiment: Experiment, nodes: readonly SimNode[], random: Random): Promise<readonly string[]> {
  const { fail, trace } = experiment.world;
  const up = nodes.filter(({ id }) => !experiment.down.has(id));
  // Most clusters should keep their quorum, because little happens without one.
  const likely = up.flatMap((node) => (node.isManager ? [node] : [node, node, node]));
  const { id, zone } = pick(random, likely);
  const down = pick(random, [[id], [id], [id, pick(random, likely).id], [`node.labels.zone==${zone}`]]);
  const cut = up.filter((node) => down.includes(node.id) || down.includes(`node.labels.zone==${node.zone}`));
  const { scenarios } = await experiment.call((control) => control.whatIf({ down, each: false }, LOCAL));
  const impacts = scenarios.flatMap((scenario) => scenario.impacts);
  for (const { detail, kind, name, remedy } of impacts) trace(`predicted for ${kind} ${name}: ${detail} (${remedy})`);
  const predicted = impacts.flatMap(findingsOf);
  const observed = [
    ...(await observeCut(
      experiment,
      cut.map((node) => node.id),
    )),
  ];
  // Only one volume is recovered, because its task may take the room of another.
  const lost = impacts.filter(
    ({ kind, name }) =>
      kind === "volume" &&
      observed.some((each) => each.name === name && each.what.startsWith("volume lost with")) &&
      !experiment.running().some((task) => uses(task, name)),
  );
  if (lost.length > 0 && experiment.hasLeader()) {
    const impact = pick(random, lost);
    predicted.push(...predictedRecovery(impact));
    observed.push(...(await observeRecovery(experiment, impact.name)));
  }
  const wrong = differences({ observed, predicted });
  if (wrong.length > 0) fail(`without ${down.join(", ")}: ${wrong.join("; ")}`);
  return [
    ...observed.map(({ what }) => what),
    ...impacts.flatMap(({ kind }) => (kind === "capacity" ? "service lacks capacity" : [])),
  ];
}
