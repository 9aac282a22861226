// The `--upgrades` workload: one upgrade of a cluster with one to three managers, under one scenario. Orders restart one
// node at a time, no task is replaced without a power cut, and in the end all nodes have the same version.

import assert from "node:assert/strict";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { defined } from "../../../proto/base/assert.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import {
  HostReport_Progress as Progress,
  type Maintenance,
  Maintenance_State as State,
} from "../../../proto/gen/maintenance.ts";
import { isMaintenanceOpen, isRestarting, maintenanceOf } from "../../../proto/model/maintenance/state.ts";
import { NEW, OLD, packageOf } from "../../support/clusters/fake-host.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { webSpec } from "../../support/manager/cluster-state.ts";
import type { SimAgent } from "../agent.ts";
import { Hosts } from "../hosts.ts";
import { Operators } from "../operators.ts";
import type { Workload, WorkloadDeps } from "../workload.ts";
import { SimNode } from "./node.ts";
import { SCENARIOS, type Scenario } from "./scenario.ts";

const TIMES = { monitorMs: 1_000, timeoutMs: 40_000, finishAfterMs: 600_000 };
const TICK_MS = 200;

export function upgradesWorkload(deps: WorkloadDeps): Workload {
  const { admin, clusterId, fail, fork, scheduler, seed, trace } = deps;
  const random = fork();
  const scenario: Scenario = defined(SCENARIOS[seed % SCENARIOS.length], "a scenario");
  const containers = new Hosts(fail);
  const nodes: SimNode[] = [];
  const seen = { version: 0, summary: "", isCut: false, killAtMs: 0, tasks: new Set<string>() };
  let victim: SimNode | undefined;

  const checkRestart = (node: SimNode): void => {
    for (const { host, id } of nodes.filter((other) => other !== node)) {
      if (host.isOnTrial) fail(`${node.id} restarts while ${id} is on trial`);
      // A failure can coincide with an order that is already on its way.
      if (!host.isUp && !seen.isCut && scenario.killsLeaders !== true)
        fail(`${node.id} restarts while ${id} is stopped`);
    }
  };

  const act = async (): Promise<void> => {
    const { leading, store } = admin().leader() ?? {};
    if (leading === undefined || store === undefined) return;
    const maintenance = maintenanceOf(store.view());
    if (store.view().services.count() === 0)
      await leading.control.createService({ spec: webSpec({ image: "good:1" }) }, LOCAL);
    else if (maintenance === undefined)
      await leading.control.startUpgrade(
        { version: NEW, packages: [packageOf(NEW)], times: TIMES, plan: false },
        LOCAL,
      );
    else if (maintenance.state === State.UPGRADED)
      await leading.control.endMaintenance({ id: maintenance.id, finish: scenario.regrets !== true }, LOCAL);
  };

  const tick = (agents: readonly SimAgent[]): void => {
    scheduler.after(TICK_MS, () => tick(agents));
    const leader = admin().leader();
    if (
      scenario.killsLeaders === true &&
      leader !== undefined &&
      scheduler.nowMs > seen.killAtMs &&
      isMaintenanceOpen(maintenanceOf(leader.store.view()))
    ) {
      seen.killAtMs = scheduler.nowMs + random.int(8_000, 25_000);
      nodes.find(({ id }) => id === leader.name)?.host.stop(800);
    }
    for (const agent of agents) nodes.find(({ id }) => id === agent.nodeId)?.tick(agent);
    admin()
      .leader()
      ?.process.run(() => void act().catch((error: unknown) => assert.ok(isSwarmError(error), String(error))));
  };

  const cutPower = ({ steps }: Maintenance): void => {
    if (seen.isCut || !steps.some(({ nodeId, state }) => nodeId === victim?.id && state === scenario.cutIn)) return;
    seen.isCut = true;
    scheduler.after(random.int(0, 600), () => {
      const node = defined(victim, "the victim");
      trace(`${node.id} loses power`);
      node.cutPower(random.int(2_000, 20_000));
      containers.powerOff(node.id);
    });
  };

  const look = (view: ReadTx): void => {
    const maintenance = maintenanceOf(view);
    if (view.version <= seen.version || maintenance === undefined) return;
    const { error, state, steps } = maintenance;
    const summary = `${state} ${error}: ${steps.map((step) => `${step.nodeId} ${step.state} ${step.message}`).join()}`;
    if (summary !== seen.summary) trace(`upgrade ${summary}`);
    Object.assign(seen, { version: view.version, summary });
    assert.ok(steps.filter(isRestarting).length <= 1, "two nodes restart at once");
    for (const { id } of view.tasks.all()) seen.tasks.add(id);
    assert.ok(seen.isCut || seen.tasks.size <= 3, "a task was replaced");
    const isConfirmed = nodes.some(
      ({ host, machine }) => machine !== undefined && host.progress === Progress.CONFIRMED,
    );
    assert.ok(!isConfirmed || nodes.some((node) => node.hasLedAsNew), "a manager was confirmed before one had led");
    cutPower(maintenance);
  };

  return {
    faultsMs: 3_500,
    faults: { managers: false, agents: false, tasks: false },
    managers: [3, 1, 3, 2][seed % 4] ?? 3,
    managersHaveAgents: true,
    preparesAtOnce: true,
    hosts: containers,
    fill: async (store) => {
      await Operators.createCluster(store, clusterId);
      // Registers are stored as nodes, which would be down.
      await store.update((tx) => {
        for (const { id } of tx.nodes.all()) if (id.startsWith("register")) tx.nodes.remove(id);
      });
    },
    agentHooks: (nodeId) => {
      const node = new SimNode(nodeId, deps, fork());
      nodes.push(node);
      return [node.hooks(() => checkRestart(node))];
    },
    disturb: (agents) => {
      if (victim !== undefined) return;
      victim = defined(nodes[random.int(0, nodes.length)], "a node");
      for (const { host } of scenario.defect === "cannot lead" ? nodes : [victim]) host.defect = scenario.defect;
      trace(`${scenario.name}, on ${victim.id}`);
      tick(agents);
    },
    act: () => Promise.resolve(),
    look,
    isOver: (view) =>
      view !== undefined && maintenanceOf(view) !== undefined && !isMaintenanceOpen(maintenanceOf(view)),
    repair: () => Promise.resolve(),
    restProblem: (view) => {
      const succeeded = scenario.succeeds ?? maintenanceOf(view)?.state === State.COMPLETED;
      if (maintenanceOf(view)?.state !== (succeeded ? State.COMPLETED : State.ROLLED_BACK))
        return `${scenario.name} ends as ${seen.summary}`;
      if (scenario.cutIn !== undefined && !seen.isCut) return "the power was never cut";
      const odd = nodes.find(
        ({ host, id }) => host.version !== (succeeded ? NEW : OLD) || view.nodes.get(id)?.hostOrder !== undefined,
      );
      return odd && `${odd.id} ends with ${odd.host.version}, or with an order`;
    },
  };
}
