// Starts the clients, agents and users that act on a simulated cluster.

import { SimAgent } from "./agent.ts";
import { startClient } from "./client.ts";
import type { SimCluster } from "./cluster.ts";
import { WORKERS } from "./initial-objects.ts";

/** An outage of up to this length may or may not get the node marked down. */
const AWAY_MAX_MS = 25_000;

export function startClients(cluster: SimCluster): void {
  const clients = cluster.workload.faultsMs === undefined ? cluster.random.int(1, 7) : 0;
  const pauseMs = 20 + cluster.random.float() ** 2 * 300;
  const world = {
    scheduler: cluster.scheduler,
    machines: cluster.machines,
    admin: cluster.admin,
    registers: cluster.registers,
    checks: cluster.checks,
    pauseMs,
    isWorking: () => cluster.isWorking,
  };
  for (let client = 0; client < clients; client += 1) startClient(world, cluster.fork());
}

export function startAgents(cluster: SimCluster): void {
  const managers = cluster.workload.managersHaveAgents === true ? cluster.machines.map(({ name }) => name) : [];
  for (const nodeId of [...(cluster.workload.workers ?? WORKERS), ...managers]) {
    const random = cluster.fork();
    const agent = new SimAgent({
      nodeId,
      random,
      hosts: cluster.workload.hosts,
      hooks: cluster.workload.agentHooks?.(nodeId) ?? [],
      preparesAtOnce: cluster.workload.preparesAtOnce,
      volumeJobs: cluster.workload.volumeJobs?.get(nodeId),
      clusterId: cluster.id,
      nowMs: () => cluster.scheduler.nowMs,
      leader: () => cluster.admin.leader(),
      mayFail: () => cluster.isFaulty && cluster.workload.faults.tasks,
      slowness: random.float() < 0.5 ? 0 : random.float() * 0.8,
    });
    cluster.agents.push(agent);
    const isFlaky = random.float() < 0.3 && cluster.workload.faults.agents;
    const next = (): void => {
      cluster.scheduler.after(100 + random.float() * 300, () => {
        if (isFlaky && cluster.isFaulty && random.float() < 0.02) {
          const ms = random.float() * AWAY_MAX_MS;
          cluster.trace(`${nodeId} is away for ${Math.round(ms)} ms`);
          agent.leave(ms);
        }
        agent.tick();
        next();
      });
    };
    next();
  }
}

export function startUsers(cluster: SimCluster): void {
  const random = cluster.fork();
  const next = (): void => {
    cluster.scheduler.after(500 + random.float() * 2_500, () => {
      if (!cluster.isFaulty) return;
      const leader = cluster.admin.leader();
      cluster.workload.disturb?.(cluster.agents);
      leader?.process.run(() => void cluster.workload.act(leader));
      next();
    });
  };
  next();
}
