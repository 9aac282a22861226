// Takes nodes out of service, or plans to.

import { isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { printDuration } from "../../../../proto/base/units.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import type { PlanServiceResponse } from "../../../../proto/gen/control.ts";
import type { ListRoutesResponse } from "../../../../proto/gen/routes.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { DRAINED_NODES_MAX } from "../../../../proto/model/service/move-plan.ts";
import { drainMovesVolumes } from "../../../../proto/model/volume/move.ts";
import { isFromDaemon } from "../../errors.ts";
import { poll } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { type MovesProgress, untilDrainMoved } from "../volume/move.ts";
import { changeNode } from "./change.ts";
import { cancelDrain, checkDrainable, forcedDrainError } from "./drain-undo.ts";
import { type TasksMoved, untilDrained } from "./drain-wait.ts";
import { nodeRef } from "./ref.ts";

export interface DrainRequest {
  readonly refs: readonly string[];
  /** Stops the tasks without waiting for their replacements. */
  readonly force?: boolean;
  readonly moveVolumes?: boolean;
  /** Waits until the tasks run elsewhere. If they cannot, the nodes keep their availability. */
  readonly wait?: boolean;
}

export type DrainProgress =
  | { readonly kind: "accepted"; readonly ref: string }
  | MovesProgress
  | TasksMoved
  | RouterDelay;

const POLL_MS = 200;
const HEALTH_MS_MAX = 60_000;

interface RouterDelay {
  readonly kind: "router-delay";
  readonly delayMs: number;
}

export async function drainNodes(
  client: OperationClient,
  request: DrainRequest,
  onProgress: OnProgress<DrainProgress>,
): Promise<void> {
  const { force = false, moveVolumes = false, refs, wait = false } = request;
  const names = new Map<string, string>();
  const stoppedIds = new Set<string>();
  let movesVolumes = moveVolumes;
  const before: NormalizedNode[] = [];
  // A full plan for volumes would measure them first, which can take minutes.
  const checked = { refs: refs.slice(0, DRAINED_NODES_MAX), moveVolumes, warningsOnly: moveVolumes };
  if (wait && !force) await checkDrainable(client, request, () => planDrain(client, checked));
  if (wait) for (const ref of refs) before.push((await changeNode(client, { ref }, () => undefined)).node);
  for (const [index, ref] of refs.entries()) {
    // The first node's update drains its whole batch. The others only yield their nodes.
    const batch = index % DRAINED_NODES_MAX === 0 ? refs.slice(index, index + DRAINED_NODES_MAX) : [];
    const warnings = batch.length === 0 ? [] : await drainWarnings(client, { ...request, refs: batch });
    const drainWith = await Promise.all(batch.slice(1).map((other) => nodeRef(client, other)));
    const { node } = await changeNode(client, { ref, drainWith }, () => ({
      availability: NodeSpec_Availability.DRAIN,
      drainForce: force,
      drainMovesVolumes: moveVolumes || undefined,
    }));
    reportWarnings(onProgress, warnings);
    movesVolumes ||= drainMovesVolumes(node);
    names.set(node.id, ref);
    if (force && isDown(node)) stoppedIds.add(node.id);
    onProgress({ kind: "accepted", ref });
  }
  if (!wait) return;
  try {
    const moves = movesVolumes ? await untilDrainMoved(client, names, onProgress) : 0;
    await untilDrained(client, { names, force, stoppedIds, hasMovedVolumes: moves > 0 }, onProgress);
    await untilRoutersDrained(client, names, onProgress);
  } catch (error) {
    if (!isSwarmError(error, "FailedPrecondition") || isFromDaemon(error)) throw error;
    throw force ? forcedDrainError(refs, error) : await cancelDrain(client, { before, request }, error);
  }
}

/** Call it before the drain, which may stop the tasks immediately. */
export async function drainWarnings(client: OperationClient, request: DrainRequest): Promise<readonly WarningText[]> {
  return (await planDrain(client, { ...request, warningsOnly: true })).warnings;
}

export async function planDrain(
  client: OperationClient,
  { warningsOnly = false, ...drain }: DrainRequest & { readonly warningsOnly?: boolean },
): Promise<PlanServiceResponse> {
  const { force = false, moveVolumes = false, refs } = drain;
  const control = await client.control();
  const named = await Promise.all(refs.map((ref) => nodeRef(client, ref)));
  const request = { refs: named, force, warningsOnly, ...(moveVolumes && { moveVolumes }) };
  return control.planDrain(request, { signal: client.signal });
}

export function drainLines(event: TasksMoved | RouterDelay): readonly string[] {
  return event.kind === "tasks"
    ? [`overall progress: ${event.moved} out of ${event.total} tasks moved`, ...event.obstacles]
    : [`waiting ${printDuration(event.delayMs)} for load balancers to notice the failing health URL`];
}

/**
 * Gives outside load balancers time to stop using the drained routers: returns once their health URLs have been failing
 * for the cluster's drain delay, or at once if it has none.
 */
async function untilRoutersDrained(
  client: OperationClient,
  names: ReadonlyMap<string, string>,
  onProgress: OnProgress<RouterDelay>,
): Promise<void> {
  const delayMs = await poll(client, { read: () => firstPage(client), everyMs: POLL_MS }, (page, elapsedMs) => {
    const drainDelayMs = page?.config?.drainDelayMs ?? 0;
    const routers = (page?.routers ?? []).filter(({ down, nodeId }) => names.has(nodeId) && !down);
    if (drainDelayMs === 0 || routers.length === 0) return 0;
    const late = routers.find(({ draining }) => !draining);
    if (late === undefined) return drainDelayMs;
    if (elapsedMs < HEALTH_MS_MAX) return undefined;
    const reason = late.error === "" ? "see its daemon's log" : late.error;
    throw preconditionError(`the health URL of router ${late.hostname} is not failing yet: ${reason}`);
  });
  if (delayMs === 0) return;
  onProgress({ kind: "router-delay", delayMs });
  await client.clock.sleep(delayMs, client.signal);
}

async function firstPage(client: OperationClient): Promise<ListRoutesResponse | undefined> {
  const control = await client.control();
  // No service has this ID, so the page has only the routers.
  for await (const page of control.listRoutes({ serviceIds: [""] }, { signal: client.signal })) return page;
  return undefined;
}
