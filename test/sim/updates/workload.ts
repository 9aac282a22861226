// The `--updates` workload. Users update services with good and broken releases and send other commands meanwhile.
// Nodes are paused and drained, disks fill up, tasks are killed, and workers and leaders are lost. checks.ts checks
// every commit.

import type { Store } from "../../../manager/persistence/store/store.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { DeploymentState, hasEnded } from "../../../proto/model/service/stack.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import type { SimAgent } from "../agent.ts";
import { tolerating } from "../users.ts";
import { WORKERS } from "../initial-objects.ts";
import type { Workload, WorkloadDeps } from "../workload.ts";
import { UpdateChecks } from "./checks.ts";
import { Commands } from "./commands.ts";
import { Containers, type Moment } from "./containers.ts";
import { deployHandover } from "./handovers.ts";
import { SERVICES, STACK, pick } from "./specs.ts";
import { secondWriter } from "./writer-checks.ts";

const FAULTS_MS = 180_000;
/** Long enough for a node to be declared down. */
const OUTAGE_MAX_MS = 30_000;
const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;

export function updatesWorkload(deps: WorkloadDeps): Workload {
  const { elections, fail, fork, machines, scheduler, seed, trace } = deps;
  const now = (): Moment => ({ atMs: scheduler.nowMs, elections: elections() });
  const containers = new Containers(now);
  const checks = new UpdateChecks({ containers, now, trace, fail });
  const commands = new Commands({ random: fork(), checks, trace });
  const random = fork();
  const disturbed = new Set<SimAgent>();

  const disturb = (agents: readonly SimAgent[]): void => {
    if (random.float() > 0.2) return;
    const agent = pick(random, agents);
    const { nodeId } = agent;
    const ms = Math.round(random.float() * OUTAGE_MAX_MS);
    const fault = pick(random, ["task", "task", "task", "disk", "disk", "network", "leader"] as const);
    if (fault === "task") {
      const running = containers.runningOn(nodeId);
      if (running.length > 0) containers.step(nodeId, { id: pick(random, running) }, TaskState.FAILED);
    } else if (fault === "leader") {
      const machine = machines.find(({ running }) => running?.leads !== undefined);
      machine?.kill("keep");
      scheduler.after(ms / 10, () => machine?.boot());
    } else if (fault === "disk") {
      trace(`${nodeId} has a full disk for ${ms} ms`);
      agent.setDiskFull(true);
      disturbed.add(agent);
      scheduler.after(ms, () => agent.setDiskFull(false));
    } else {
      trace(`${nodeId} is away for ${ms} ms`);
      agent.leave(ms);
    }
  };

  const changeNode = async (store: Store): Promise<void> => {
    const inactive = WORKERS.filter((id) => store.view().nodes.get(id)?.spec.availability !== ACTIVE);
    const isRestored = inactive.length > 0 && random.float() < 0.8;
    const id = pick(random, isRestored ? inactive : WORKERS);
    const availability = isRestored ? ACTIVE : pick(random, [PAUSE, PAUSE, DRAIN]);
    trace(`${id} is ${availability === ACTIVE ? "activated" : availability === PAUSE ? "paused" : "drained"}`);
    await setAvailability(store, id, availability);
  };

  return {
    faultsMs: FAULTS_MS,
    // Few updates finish while managers keep failing, so most runs only lose their leader occasionally. A single
    // manager is the cheapest to simulate, and loses as much state in a restart as three do in an election.
    faults: { managers: seed % 8 === 0, agents: false, tasks: false },
    managers: seed % 4 === 0 ? 3 : 1,
    hosts: containers,
    disturb,
    act: async (leader) => {
      await (random.float() < 0.1 ? tolerating(() => changeNode(leader.store)) : commands.act(leader));
      if (random.float() < 0.1)
        await tolerating(async () => {
          const situation = await deployHandover(leader, random);
          if (situation !== undefined) checks.count(situation);
        });
    },
    look: (view) => {
      checks.look(
        view,
        SERVICES.flatMap((name) => view.services.byName(name)),
      );
      const violation = secondWriter(view, ({ id }) => containers.stateOf(id));
      if (violation !== undefined) fail(violation);
    },
    // The rollback of a handover may need its node, which only the repair activates.
    isOver: (view) =>
      view?.deployments
        .all()
        .every((each) =>
          each.stack === STACK
            ? hasEnded(each) || each.state === DeploymentState.STORING
            : each.state !== DeploymentState.DEPLOYING,
        ) === true,
    repair: async (store) => {
      for (const agent of disturbed) agent.setDiskFull(false);
      for (const id of WORKERS) await setAvailability(store, id, ACTIVE);
      await commands.repair(store);
    },
    situations: () => checks.situations,
  };
}

async function setAvailability(store: Store, id: string, availability: NodeSpec_Availability): Promise<void> {
  await store.update((tx) => {
    const node = tx.nodes.get(id);
    if (node !== undefined) tx.nodes.update({ ...node, spec: { ...node.spec, availability } });
  });
}
