// What one feature contributes to the mixed workload, and what all features share.

import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { AgentHooks } from "../agent.ts";
import type { BackupWorld } from "../backups/world.ts";
import type { ManagerHooks, Running } from "../machine.ts";
import type { Containers, Moment } from "../updates/containers.ts";
import type { Workload } from "../workload.ts";
import type { WriteChecks } from "./write-checks.ts";

export interface World extends BackupWorld {
  readonly containers: Containers;
  readonly now: () => Moment;
  readonly writes: WriteChecks;
}

export interface Leader {
  readonly running: Running;
  readonly control: ClusterControl;
  readonly store: Store;
}

/** Throws a SwarmError if it is rejected or its outcome is unknown, and never settles if the leader is killed. */
export type Command = (leader: Leader) => Promise<unknown>;

export interface Feature extends Pick<Workload, "disturb" | "fill" | "isRetrying" | "restProblem" | "situations"> {
  /** One of them runs when it is the feature's turn. List a command twice to run it more often. */
  readonly commands?: readonly Command[];
  /** Runs about every two seconds during the faults, for commands that depend on the state. */
  readonly react?: Command;
  /** While it returns true, no feature has a turn. */
  readonly needsQuiet?: () => boolean;
  /** Adds the feature's settings to a service of the stack, before every deploy. */
  readonly configure?: (spec: NormalizedServiceSpec) => NormalizedServiceSpec;
  /** Creates the feature's part of a worker. */
  readonly agent?: (nodeId: string) => AgentHooks;
  readonly manager?: ManagerHooks;
  /** Called with the older state that a state restore has put in the place of the last commit. */
  readonly restored?: (view: ReadTx) => void;
  /** Checks a commit, once, on the first manager to apply it. */
  readonly look?: (view: ReadTx) => void;
  /** Does what an operator must do after the faults. It is repeated if it throws a SwarmError. */
  readonly repair?: Command;
  /** Few runs reach its phases, so the leader is killed in each of them. */
  readonly isRare?: true;
  /** By name, such as "move: copying", whether an operation is in that phase. Each must meet a leader change. */
  readonly phases?: Readonly<Record<string, (view: ReadTx) => boolean>>;
}
