// A model of a worker's router. It follows the network table, checks the targets in it, and reports its traffic.

import { NetworkTableCopy } from "../../../../agent/network/table/table.ts";
import type { ReadTx } from "../../../../manager/persistence/store/tx.ts";
import type { EndpointEntry } from "../../../../proto/gen/networks.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { RouterReport, TrafficSample } from "../../../../proto/gen/routes.ts";
import { TaskState, isTerminal } from "../../../../proto/model/task/state.ts";
import type { AgentHooks, Connection } from "../../agent.ts";
import type { World } from "../feature.ts";

const REPORT_MS = 1_000;
/** The leader batches changes, so a table may be behind for this many of the agent's ticks. */
const STALE_TICKS_MAX = 3;

/** About half of the tasks have an open stream whenever there is traffic. */
export function hasStream(taskId: string): boolean {
  return taskId.charCodeAt(taskId.length - 1) % 2 === 0;
}

export class Router implements AgentHooks {
  readonly table: NetworkTableCopy = new NetworkTableCopy();
  /** For each routed service. */
  requestsPerSecond = 0;
  readonly nodeId: string;
  readonly #world: World;
  /** The session that sent the table. */
  #sessionId = "";
  #measuredMs = 0;
  /** By the ID of a target that should have been withdrawn. */
  #staleTicks = new Map<string, number>();
  /** By task ID, how many reports in a row have told the leader of its open stream. */
  #streamReports = new Map<string, number>();
  #reportedMs = 0;

  constructor(world: World, nodeId: string) {
    this.#world = world;
    this.nodeId = nodeId;
  }

  /** The tasks that get requests. */
  targets(): readonly EndpointEntry[] {
    return [...this.table.endpoints.values()].filter(({ http, serving }) => serving && http?.targets[0] !== undefined);
  }

  /** Whether the leader must know that the task has an open stream. */
  hasReportedStream(taskId: string): boolean {
    return (this.#streamReports.get(taskId) ?? 0) > 1 && this.#world.scheduler.nowMs - this.#reportedMs < REPORT_MS;
  }

  async follow(connection: Connection): Promise<void> {
    const { context, dispatcher, sessionId } = connection;
    const { fail, hosts, scheduler } = this.#world;
    for await (const message of dispatcher.networkHandlers.table({ sessionId }, context)) {
      if (this.table.take(message) === undefined) continue;
      if (this.#sessionId !== sessionId) this.#measuredMs = scheduler.nowMs;
      if (this.#sessionId !== sessionId) this.#streamReports.clear();
      this.#sessionId = sessionId;
      for (const { name, taskId } of this.targets())
        if (hosts.stateOf(taskId) < TaskState.RUNNING) fail(`router ${this.nodeId} is sent ${name} before it runs`);
      const applied = { sessionId, sequence: this.table.sequence, programPorts: [] };
      await dispatcher.networkHandlers.acknowledge(applied, context);
      await this.#send(connection, {});
    }
  }

  async report(connection: Connection): Promise<void> {
    if (connection.sessionId !== this.#sessionId) return;
    this.#checkWithdrawals(connection.manager.store.view());
    const intervalMs = Math.round(this.#world.scheduler.nowMs - this.#measuredMs);
    if (intervalMs < REPORT_MS) return;
    this.#measuredMs += intervalMs;
    const total = Math.round((this.requestsPerSecond * intervalMs) / 1_000);
    const routed = total === 0 ? [] : [...new Set(this.table.routing.route.values().map((each) => each.serviceId))];
    const targets = Map.groupBy(this.targets(), ({ serviceId }) => serviceId);
    const traffic = routed.flatMap((serviceId) =>
      (targets.get(serviceId) ?? []).map(({ taskId }, index, { length }) => {
        const requests = Math.floor((total + index) / length);
        return {
          ...TrafficSample.create({ serviceId, taskId, requests, open: Number(hasStream(taskId)) }),
          latencyCounts: [requests],
        };
      }),
    );
    await this.#send(connection, { intervalMs, traffic, waitingServiceIds: routed.filter((id) => !targets.has(id)) });
    const busy = traffic.filter(({ open }) => open > 0);
    this.#streamReports = new Map(busy.map(({ taskId }) => [taskId, (this.#streamReports.get(taskId) ?? 0) + 1]));
    this.#reportedMs = this.#world.scheduler.nowMs;
  }

  #checkWithdrawals({ nodes, tasks }: ReadTx): void {
    const stale = this.targets().filter(({ nodeId, taskId }) => {
      const task = tasks.get(taskId);
      if (task === undefined || task.desiredState > TaskState.RUNNING || isTerminal(task.status.state)) return true;
      return nodes.get(nodeId)?.status.state === NodeStatus_State.DOWN;
    });
    this.#staleTicks = new Map(stale.map(({ taskId }) => [taskId, (this.#staleTicks.get(taskId) ?? 0) + 1]));
    for (const [taskId, ticks] of this.#staleTicks)
      if (ticks > STALE_TICKS_MAX) this.#world.fail(`router ${this.nodeId} keeps task ${taskId}, which is not serving`);
  }

  async #send({ context, dispatcher, sessionId }: Connection, measured: Partial<RouterReport>): Promise<void> {
    const report = { ...RouterReport.create({ appliedSequence: this.table.sequence }), ...measured };
    await dispatcher.routerHandlers.report({ sessionId, report }, context);
  }
}
