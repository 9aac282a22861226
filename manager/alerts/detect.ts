// Detects alert conditions from the stored state alone, so that every leader reaches the same result.

import type { UnixMs } from "../../proto/base/clock.ts";
import {
  type Finding,
  crashLoop,
  deployFailed,
  diskFull,
  nodeDown,
  suggestsCrashLoop,
  updateFailed,
} from "../../proto/model/monitoring/conditions.ts";
import type { AlertEvent } from "../../proto/model/monitoring/webhook.ts";
import { certificateTrouble, nextTrouble } from "../certificates/health.ts";
import { deploymentOf } from "../control/stack/deployments.ts";
import type { StoreEvent } from "../store/events.ts";
import type { ReadTx } from "../store/tx.ts";

export interface Check {
  readonly event: AlertEvent;
  readonly objectType: "node" | "service" | "stack" | "certificate";
  readonly find: (view: ReadTx, id: string, now: UnixMs) => Finding;
  /** How often to recheck a condition that can clear with time alone. */
  readonly everyMs?: number;
  /** When to recheck a condition that can begin with time alone. */
  readonly nextAtMs?: (view: ReadTx, id: string, now: UnixMs) => UnixMs | undefined;
}

export const CHECKS: readonly Check[] = [
  { event: "node-down", objectType: "node", find: (view, id) => nodeDown(view.nodes.get(id)) },
  { event: "disk", objectType: "node", find: (view, id) => diskFull(view.nodes.get(id)) },
  {
    event: "crash-loop",
    objectType: "service",
    find: (view, id, now) => crashLoop(view.services.get(id), view.tasks.byService(id), now),
    everyMs: 30_000,
  },
  { event: "update-failed", objectType: "service", find: (view, id) => updateFailed(view.services.get(id)) },
  {
    event: "update-failed",
    objectType: "stack",
    find: (view, stack) => deployFailed(deploymentOf(view, { stack, requestId: "" })),
  },
  {
    event: "certificate",
    objectType: "certificate",
    find: (view, id, now) => certificateTrouble(view.certificates.get(id), now),
    nextAtMs: (view, id, now) => nextTrouble(view.certificates.get(id), now),
  },
];

/** Returns the object that must be rechecked after a change. */
export function affectedObject({
  kind,
  object,
}: StoreEvent): { readonly type: string; readonly id: string } | undefined {
  if (kind === "node" || kind === "service" || kind === "certificate") return { type: kind, id: object.id };
  if (kind === "deployment") return { type: "stack", id: object.stack };
  if (kind === "task" && suggestsCrashLoop(object)) return { type: "service", id: object.serviceId };
  return undefined;
}
