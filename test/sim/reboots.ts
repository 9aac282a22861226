// The `--reboots` workload: a rolling reboot with one to three managers. Leaders are killed in odd seeds. Every node
// reboots exactly once, and only while all others are up.

import assert from "node:assert/strict";
import { equalValues } from "../../proto/base/equal.ts";
import { isSwarmError } from "../../proto/base/errors.ts";
import type { StreamRequest } from "../../proto/gen/dispatcher.ts";
import { HostReport, HostReport_Progress, Maintenance_State, StartRebootRequest } from "../../proto/gen/maintenance.ts";
import type { Node } from "../../proto/gen/objects.ts";
import { type StreamFrame, Workloads } from "../../proto/gen/streams.ts";
import { isServing } from "../../proto/model/task/state.ts";
import { maintenanceOf } from "../../proto/model/maintenance/state.ts";
import { LOCAL } from "../support/clusters/network-control.ts";
import { webSpec } from "../support/manager/cluster-state.ts";
import type { AgentHooks, SimAgent } from "./agent.ts";
import { Hosts } from "./hosts.ts";
import { Operators } from "./operators.ts";
import type { Workload, WorkloadDeps } from "./workload.ts";

export async function* noWorkloads({ streamId }: StreamRequest): AsyncGenerator<StreamFrame> {
  yield { frame: { $case: "accept", value: await Promise.resolve(streamId) } };
  yield { frame: { $case: "workloads", value: Workloads.create() } };
}

export function rebootsWorkload(deps: WorkloadDeps): Workload {
  const { admin, clusterId, fail, fork, machines, scheduler, seed, trace } = deps;
  const random = fork();
  const hosts = new Hosts(fail);
  const managers = [3, 3, 1, 2][seed % 4] ?? 3;
  const rebooted = new Set<string>();
  let agents: readonly SimAgent[] = [];
  let killAtMs = seed % 2 === 1 ? 15_000 : Infinity;

  const reboot = (id: string): void => {
    if (rebooted.has(id)) fail(`${id} reboots twice`);
    if (agents.some(({ isAway }) => isAway)) fail(`${id} reboots while another node is off`);
    trace(`${id} reboots`);
    rebooted.add(id);
    const [agent, machine] = [agents.find(({ nodeId }) => nodeId === id), machines.find(({ name }) => name === id)];
    agent?.leave(Infinity, { hostAnswers: false, endsSession: true });
    machine?.kill("keep");
    hosts.powerOff(id);
    scheduler.after(random.int(2_000, 25_000), () => {
      machine?.boot();
      agent?.comeBack();
    });
  };

  const hooksOf = (id: string): AgentHooks => {
    let stored: Node | undefined;
    let report = HostReport.create({ bootId: "0", hasSystemd: true, rebootRequired: true });
    const queries: StreamRequest[] = [];
    return {
      session: ({ node, streams }) => {
        stored = node ?? stored;
        queries.push(...streams.filter(({ open }) => open?.kind?.$case === "workloads"));
      },
      report: async ({ context, handlers, sessionId }) => {
        for (const query of queries.splice(0)) await Array.fromAsync(handlers.stream(noWorkloads(query), context));
        if (stored?.hostOrder?.bootId === report.bootId) {
          const { maintenanceId } = stored.hostOrder;
          report = { ...report, bootId: `${scheduler.nowMs}`, maintenanceId, progress: HostReport_Progress.VERIFIED };
          scheduler.after(0, () => reboot(id));
        } else if (!equalValues(report, stored?.host)) await handlers.reportHost({ sessionId, report }, context);
      },
    };
  };

  const start = async (): Promise<void> => {
    const { leading, store } = admin().leader() ?? {};
    const view = store?.view();
    if (leading === undefined || view === undefined || maintenanceOf(view) !== undefined) return;
    const request = StartRebootRequest.create({ all: true, allowDowntime: managers < 3, monitorMs: 2_000 });
    if (view.services.count() === 0) await leading.control.createService({ spec: webSpec({ image: "good:1" }) }, LOCAL);
    else if (view.tasks.all().some(isServing) && agents.every(({ nodeId }) => view.nodes.get(nodeId)?.host))
      await leading.control.startReboot(request, LOCAL);
  };

  const tick = (): void => {
    if (rebooted.size < agents.length) scheduler.after(1_000, tick);
    const leader = admin().leader();
    leader?.process.run(() => void start().catch((error: unknown) => assert.ok(isSwarmError(error), String(error))));
    if (scheduler.nowMs < killAtMs) return;
    killAtMs = scheduler.nowMs + random.int(25_000, 45_000);
    const machine = machines.find(({ name }) => name === leader?.name);
    machine?.kill("keep");
    machine?.boot();
  };

  return {
    faultsMs: 3_500,
    faults: { managers: false, agents: false, tasks: false },
    managers,
    managersHaveAgents: true,
    preparesAtOnce: true,
    hosts,
    fill: (store) => Operators.createCluster(store, clusterId),
    agentHooks: (nodeId) => [hooksOf(nodeId)],
    disturb: (all) => {
      if (agents.length === 0) scheduler.after(0, tick);
      agents = all;
    },
    act: () => Promise.resolve(),
    look: () => undefined,
    isOver: (view) => view !== undefined && (maintenanceOf(view)?.state ?? 0) > Maintenance_State.RUNNING,
    repair: () => Promise.resolve(),
    restProblem: (view) => {
      const isDone = maintenanceOf(view)?.state === Maintenance_State.COMPLETED && rebooted.size === agents.length;
      return isDone ? undefined : `the reboot ends as ${JSON.stringify(maintenanceOf(view))}`;
    },
  };
}
