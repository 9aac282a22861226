// The interface of a workload: user actions, faults and checks. simulation.ts can run any workload.

import type { Store } from "../../manager/persistence/store/store.ts";
import type { ReadTx } from "../../manager/persistence/store/tx.ts";
import type { Clock } from "../../proto/base/clock.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Random } from "../../proto/base/random.ts";
import type { Repositories } from "../../proto/model/volume/repository.ts";
import type { Admin } from "./admin.ts";
import type { AgentHooks, HostRecord, SimAgent } from "./agent.ts";
import type { NodeJobs } from "./backups/node-jobs.ts";
import { backupsWorkload } from "./backups/workload.ts";
import { failoverWorkload } from "./failover/workload.ts";
import { Hosts } from "./hosts.ts";
import type { Machine, ManagerHooks, Running } from "./machine.ts";
import { managersWorkload } from "./managers/workload.ts";
import { mixedWorkload } from "./mixed/workload.ts";
import { Operators } from "./operators.ts";
import type { Users } from "./users.ts";
import { Releases } from "./releases.ts";
import type { Scheduler } from "./scheduler.ts";
import { updatesWorkload } from "./updates/workload.ts";
import { rebootsWorkload } from "./reboots.ts";
import { upgradesWorkload } from "./upgrades/workload.ts";
import { whatIfWorkload } from "./whatif/workload.ts";

/** The workloads other than the default. Each is a flag of `npm run sim`. */
export const WORKLOADS = [
  "stacks",
  "volumes",
  "updates",
  "upgrades",
  "reboots",
  "managers",
  "mixed",
  "whatif",
  "failover",
] as const;
export type WorkloadName = (typeof WORKLOADS)[number];

export interface Stage {
  readonly agents: readonly SimAgent[];
  /** Runs simulated time until the condition holds. Returns false after `ms` or on a violation. */
  readonly until: (ms: number, condition: () => boolean) => Promise<boolean>;
}

export interface Workload {
  /** Replaces the random commands and faults, the repairs and the final checks. */
  readonly script?: (stage: Stage) => Promise<void>;
  /** The duration of the fault phase. The default is a few seconds, with clients that read and write registers. */
  readonly faultsMs?: number;
  /** Which random faults are injected besides those of `disturb`. */
  readonly faults: { readonly managers: boolean; readonly agents: boolean; readonly tasks: boolean };
  /** The pause between bursts of manager faults, for operations that take many steps. The default is none. */
  readonly calmMs?: number;
  /** A fixed group size with few snapshots, for workloads that are not about replication. Defaults to a random size. */
  readonly managers?: number;
  /** Followers probe the hosts, so a new leader finds a dead one in seconds. That costs events. */
  readonly remembersHosts?: boolean;
  readonly managersHaveAgents?: boolean;
  /** The stored roles decide which machines are managers. */
  readonly storesRoles?: boolean;
  readonly afterEvent?: () => void;
  /** The least number of entries between snapshots in such a group. Each restart replays them. */
  readonly snapshotEvery?: number;
  /** Good tasks skip the states before READY, which saves commits. */
  readonly preparesAtOnce?: boolean;
  /** The IDs of the workers, if `fill` adds some. */
  readonly workers?: readonly string[];
  readonly hosts?: HostRecord;
  /** By node ID. Without it, workers neither report volumes nor run volume jobs. */
  readonly volumeJobs?: ReadonlyMap<string, NodeJobs>;
  readonly agentHooks?: (nodeId: string) => readonly AgentHooks[];
  readonly repositories?: (clock: Clock) => Repositories;
  /** Wraps each manager's logger. */
  readonly logger?: (logger: Logger) => Logger;
  readonly managerHooks?: readonly ManagerHooks[];
  /** Adds to the cluster's initial state. */
  readonly fill?: (store: Store) => Promise<void>;
  readonly disturb?: (agents: readonly SimAgent[]) => void;
  readonly act: (leader: Running) => Promise<void>;
  /** Called after each write of any manager. May throw. */
  readonly look?: (view: ReadTx) => void;
  /** Whether the last deploy has ended. */
  readonly isOver?: (view: ReadTx | undefined) => boolean;
  /** Called after the faults to remove anything that would keep the cluster from settling. */
  readonly repair: (store: Store) => Promise<void>;
  /** Whether a quiet cluster may be in a long backoff, and gets more time to settle. */
  readonly isRetrying?: (view: ReadTx) => boolean;
  /** Returns what is wrong with the settled cluster, or undefined. */
  readonly restProblem?: (view: ReadTx) => string | undefined;
  /** How often each situation that the checks cover has occurred. */
  readonly situations?: () => Readonly<Record<string, number>>;
}

export interface WorkloadDeps {
  readonly seed: number;
  readonly clusterId: string;
  readonly users: Users;
  readonly scheduler: Scheduler;
  readonly machines: readonly Machine[];
  readonly admin: () => Admin;
  /** False once the faults have stopped. */
  readonly isFaulty: () => boolean;
  readonly elections: () => number;
  readonly fork: () => Random;
  readonly trace: (line: string) => void;
  readonly fail: (violation: string) => void;
}

export function createWorkload(name: WorkloadName | undefined, deps: WorkloadDeps): Workload {
  const { users } = deps;
  switch (name) {
    case undefined:
      return {
        faults: { managers: true, agents: true, tasks: true },
        act: ({ store }) => users.act(store),
        repair: (store) => users.repair(store),
      };
    case "stacks":
      return stacksWorkload(deps);
    case "volumes":
      return deps.seed % 3 === 1 ? backupsWorkload(deps) : volumesWorkload(deps);
    case "updates":
      return updatesWorkload(deps);
    case "reboots":
      return rebootsWorkload(deps);
    case "upgrades":
      return upgradesWorkload(deps);
    case "managers":
      return managersWorkload(deps);
    case "mixed":
      return mixedWorkload(deps);
    case "failover":
      return failoverWorkload(deps);
    case "whatif":
      return whatIfWorkload(deps);
  }
}

function stacksWorkload({ fork, users, trace }: WorkloadDeps): Workload {
  const releases = new Releases(fork(), trace);
  return {
    faultsMs: Releases.FAULTS_MS,
    faults: { managers: true, agents: true, tasks: false },
    act: (leader) => releases.deploy(leader),
    look: (view) => releases.look(view),
    isOver: (view) => releases.isOver(view),
    repair: (store) => users.repair(store),
  };
}

function volumesWorkload({ clusterId, fail, fork, users, seed, trace }: WorkloadDeps): Workload {
  const hosts = new Hosts(fail);
  const operators = new Operators({ random: fork(), hosts, trace });
  return {
    faultsMs: Operators.FAULTS_MS,
    // Managers that keep failing notice few worker faults, so half of the runs have no manager faults.
    faults: { managers: seed % 2 === 0, agents: false, tasks: true },
    hosts,
    fill: (store) => Operators.createCluster(store, clusterId),
    disturb: (agents) => operators.disturb(agents),
    act: ({ store }) => operators.act(store),
    repair: (store) => operators.restoreLabels(store).then(() => users.repair(store)),
    situations: () => ({
      "tasks started on the data of an earlier one": hosts.returns,
      "tasks started on the data of a standalone container": hosts.seededStarts,
    }),
  };
}
