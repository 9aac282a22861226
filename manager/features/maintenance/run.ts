// The current upgrade or reboot within one transaction: what its decisions read, and how they change it.

import { defined } from "../../../proto/base/assert.ts";
import {
  HostOrder,
  HostReport_Progress as Progress,
  type Maintenance,
  type MaintenanceStep,
  type MaintenanceStep_State,
  type Maintenance_State,
} from "../../../proto/gen/maintenance.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { maintenanceOf } from "../../../proto/model/maintenance/state.ts";
import { theCluster } from "../../persistence/store/lookups.ts";
import type { MemberView } from "../../persistence/replication/group-log.ts";
import type { StallSource } from "../../operations/stall-clock.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";

const MESSAGE_LENGTH_MAX = 1_000;

export interface Problem {
  /** Identifies the problem across releases. */
  readonly key: string;
  readonly text: string;
}

/** What only the current leader knows or can do. Nothing here waits. */
export interface Leader {
  readonly stallClock: StallSource;
  members(): readonly MemberView[];
  hasSession(nodeId: string): boolean;
  /** Those of the node's routes, and the passes that have failed under this leader. */
  problems(nodeId: string): readonly Problem[];
  /** Returns undefined while `network doctor` runs. */
  networkProblems(step: MaintenanceStep): readonly Problem[] | undefined;
  /** Records a check, and returns for how long all checks of this step have passed. */
  healthyForMs(step: MaintenanceStep, isHealthy: boolean): number;
  /** Transfers the leadership after this transaction. Returns false if it is too soon for another attempt. */
  handOver(nodeId: string): boolean;
}

export interface Run {
  readonly tx: WriteTx;
  readonly leader: Leader;
}

export function current(view: ReadTx): Maintenance {
  return defined(maintenanceOf(view), "an upgrade or reboot");
}

export function setMaintenance(tx: WriteTx, maintenance: Maintenance): void {
  tx.clusters.update({ ...theCluster(tx), maintenance });
}

export function setState(tx: WriteTx, state: Maintenance_State, error: string = current(tx).error): void {
  setMaintenance(tx, { ...current(tx), state, error: shorten(error), sinceMs: tx.atMs });
}

export function patchStep(tx: WriteTx, { nodeId }: MaintenanceStep, change: Partial<MaintenanceStep>): void {
  const steps = current(tx).steps.map((step) => (step.nodeId === nodeId ? { ...step, ...change } : step));
  setMaintenance(tx, { ...current(tx), steps });
}

/** Writes only a change. `sinceMs` restarts with a new state. */
export function setStep(tx: WriteTx, step: MaintenanceStep, state: MaintenanceStep_State, text: string = ""): void {
  const message = shorten(text);
  if (state !== step.state) patchStep(tx, step, { state, message, sinceMs: tx.atMs });
  else if (message !== step.message) patchStep(tx, step, { message });
}

/** Replaces or withdraws the node's order. Does nothing for a removed node. */
export function setOrder(tx: WriteTx, nodeId: string, order: Partial<HostOrder> | undefined): void {
  const node = tx.nodes.get(nodeId);
  const hostOrder = order && { ...HostOrder.create(), ...order, maintenanceId: current(tx).id };
  if (node !== undefined && node.hostOrder !== hostOrder) tx.nodes.update({ ...node, hostOrder });
}

/** Ignores a report about an earlier upgrade or reboot. */
export function progressOf(view: ReadTx, node: NormalizedNode | undefined): Progress {
  return node?.host?.maintenanceId === current(view).id ? node.host.progress : Progress.NONE;
}

/** Whether no step has changed its state for this long. */
export function isStalled({ leader, tx }: Run, limitMs: number): boolean {
  const { sinceMs, steps } = current(tx);
  const fromMs = Math.max(sinceMs, ...steps.map((step) => step.sinceMs));
  return tx.atMs >= leader.stallClock.read(tx.atMs).deadline({ fromMs, limitMs });
}

function shorten(text: string): string {
  return text.slice(0, MESSAGE_LENGTH_MAX).toWellFormed();
}
