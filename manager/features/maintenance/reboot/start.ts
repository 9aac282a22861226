// Plans and starts a rolling reboot, on request or when the reboot window is open.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import type { Random } from "../../../../proto/base/random.ts";
import {
  Maintenance,
  MaintenanceStep,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
  type Reboot,
  type RebootEffect,
  type StartRebootRequest,
  type StartRebootResponse,
} from "../../../../proto/gen/maintenance.ts";
import { newId } from "../../../../proto/model/ids.ts";
import { rebootWindowAt } from "../../../../proto/model/maintenance/reboot-window.ts";
import { maintenanceOf } from "../../../../proto/model/maintenance/state.ts";
import { nodeName, nodeNameOf } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { isRehearsal } from "../../../../proto/model/recovery.ts";
import { findNode } from "../../../lifecycle/nodes/nodes.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { rebootingNodeId } from "../../../mechanisms/volumes/reboot-hold.ts";
import { setMaintenance } from "../run.ts";
import { isAway, whyUnable } from "./conditions.ts";
import { type PredictionDeps, effectsOf, predictReboot } from "./effects.ts";
import { switchesOn } from "../../../mechanisms/volumes/moves/switches.ts";
import { type Operations, blockersOf, checkStart } from "../../../operations/blockers.ts";

const MONITOR_MS = 60_000;
const MONITOR_MAX_MS = 3_600_000;
const REFS_MAX = 1_000;

export interface RebootDeps extends PredictionDeps {
  readonly store: Store;
  readonly random: Random;
  readonly leaderId: string;
  readonly operations: Operations;
}

export async function startReboot(
  deps: RebootDeps,
  request: StartRebootRequest,
  signal: AbortSignal,
): Promise<StartRebootResponse> {
  const { store } = deps;
  const monitorMs = request.monitorMs || MONITOR_MS;
  if (monitorMs < 0 || monitorMs > MONITOR_MAX_MS) throw invalid("invalid --monitor: it must be at most 1h");
  const nodes = selected(store.view(), request);
  checkIdle(store.view(), deps);
  const steps = stepsFor(store.view(), nodes, deps);
  const effects: RebootEffect[] = [];
  for (const node of nodes.filter((each) => whyUnable(each) === undefined)) {
    const prediction = await predictReboot(deps, node, signal);
    effects.push(...effectsOf(store.view(), node, prediction));
  }
  if (request.plan) return { maintenance: Maintenance.create({ steps, reboot: {} }), effects };
  const downtime = effects.filter(({ downtimeKey }) => downtimeKey !== "");
  if (downtime.length > 0 && !request.allowDowntime) {
    const lines = downtime.map(({ nodeId, text }) => `  ${nodeNameOf(store.view().nodes, nodeId)}: ${text}`);
    throw preconditionError(
      ["the reboot would cause downtime: add --allow-downtime to accept it", ...lines].join("\n"),
    );
  }
  const downtimeKeys = [...new Set(downtime.map(({ downtimeKey }) => downtimeKey))];
  return store.update((tx) => {
    signal.throwIfAborted();
    checkIdle(tx, deps);
    return { maintenance: begin(tx, deps, { steps, reboot: { downtimeKeys, monitorMs } }), effects };
  });
}

export function openWindow(tx: WriteTx): { readonly opensAtMs: number } | undefined {
  const window = rebootWindowAt(tx.clusters.all()[0]?.spec ?? {}, tx.atMs);
  return window !== undefined && window.opensAtMs <= tx.atMs ? window : undefined;
}

/**
 * Starts at most one reboot per window, so that a host that still reports `rebootRequired` afterwards causes no loop.
 * After a failure, an admin must start the next one: otherwise a kernel that does not boot would cost a node in every
 * window.
 */
export function startScheduled(tx: WriteTx, deps: RebootDeps): void {
  const last = maintenanceOf(tx);
  const nodes = tx.nodes.all().filter(({ host }) => host?.rebootRequired === true);
  if (nodes.length === 0 || isRehearsal(tx)) return;
  if (last?.state === State.STOPPED && last.steps.some(({ state }) => state === Step.FAILED)) return;
  const window = openWindow(tx);
  if (window === undefined || (last?.sinceMs ?? 0) >= window.opensAtMs) return;
  // A reboot that only has to wait does begin, so that its steps say what they wait for.
  if (blockersOf(deps.operations, tx, { kind: "reboot" }).some(({ verdict }) => verdict === "rejected")) return;
  begin(tx, deps, { steps: stepsFor(tx, nodes, deps), reboot: { scheduled: true, monitorMs: MONITOR_MS } });
}

function begin(
  tx: WriteTx,
  { random }: RebootDeps,
  plan: { readonly steps: readonly MaintenanceStep[]; readonly reboot: Partial<Reboot> },
): Maintenance {
  const maintenance = Maintenance.create({
    ...plan,
    id: newId(random),
    author: tx.author,
    startedAtMs: tx.atMs,
    sinceMs: tx.atMs,
  });
  setMaintenance(tx, maintenance);
  return maintenance;
}

function checkIdle(tx: ReadTx, { operations }: RebootDeps): void {
  checkStart(operations, tx, { kind: "reboot" });
  const awaited = tx.nodes.get(rebootingNodeId(tx));
  if (awaited !== undefined && isAway(awaited))
    throw preconditionError(`node ${nodeName(awaited)} has not returned from its reboot: bring it back, or remove it`);
}

function selected(tx: ReadTx, { all, force, nodeRefs }: StartRebootRequest): readonly NormalizedNode[] {
  if (all === nodeRefs.length > 0) throw invalid("specify either the nodes to reboot or --all");
  if (nodeRefs.length > REFS_MAX) throw invalid(`more than ${REFS_MAX} nodes are specified: use --all`);
  // A node that does not report may need it too, and so is listed as skipped.
  if (all) return tx.nodes.all().filter(({ host }) => force || host?.rebootRequired !== false);
  return [...new Set(nodeRefs.map((ref) => findNode(tx, ref)))].map((node) => {
    const reason = whyUnable(node);
    if (reason !== undefined) throw preconditionError(`cannot reboot node ${nodeName(node)}, because ${reason}`);
    return node;
  });
}

/**
 * Orders the nodes. Those with volumes to switch come after the others, which have the replicas, so that a volume
 * rarely switches twice. Within each group workers go first, and the leader is last of all.
 */
function stepsFor(tx: ReadTx, nodes: readonly NormalizedNode[], { leaderId }: RebootDeps): readonly MaintenanceStep[] {
  const rankOf = (node: NormalizedNode): number =>
    node.id === leaderId ? 4 : (switchesOn(tx, node).length > 0 ? 2 : 0) + Number(node.managerStatus !== undefined);
  return nodes
    .map((node) => ({ nodeId: node.id, nodeName: nodeName(node), message: whyUnable(node) ?? "", rank: rankOf(node) }))
    .sort((a, b) => a.rank - b.rank || (a.nodeName < b.nodeName ? -1 : 1))
    .map(({ rank: _rank, ...step }) =>
      MaintenanceStep.create({ ...step, state: step.message === "" ? Step.PENDING : Step.SKIPPED }),
    );
}
