// The events of an upgrade or a rolling reboot: one for each new state of a node, and of the whole.

import { type Maintenance, MaintenanceStep_State, Maintenance_State } from "../../../proto/gen/maintenance.ts";
import { type Attributes, enumValueName } from "./attributes.ts";

export function* maintenanceEvents(change: {
  readonly object: { readonly maintenance?: Maintenance | undefined };
  readonly old?: { readonly maintenance?: Maintenance | undefined } | undefined;
}): Generator<{ type: string; action: string; id: string; attributes: Attributes }> {
  if (change.object.maintenance === undefined || change.old === undefined) return;
  const { error, id, state, steps, upgrade } = change.object.maintenance;
  const old = change.old.maintenance?.id === id ? change.old.maintenance : undefined;
  const type = "maintenance";
  const about = { name: upgrade === undefined ? "reboot" : "upgrade", version: upgrade?.version };
  if (old === undefined) yield { type, id, action: "started", attributes: about };
  const before = new Map(old?.steps.map((step) => [step.nodeId, step.state]));
  for (const step of steps) {
    if (step.state === (before.get(step.nodeId) ?? MaintenanceStep_State.PENDING)) continue;
    const attributes = { ...about, node: step.nodeName, "node.id": step.nodeId, reason: step.message };
    yield { type, id, action: `node_${enumValueName(MaintenanceStep_State, step.state) ?? "update"}`, attributes };
  }
  if (state !== (old?.state ?? Maintenance_State.RUNNING))
    yield {
      type,
      id,
      action: enumValueName(Maintenance_State, state) ?? "update",
      attributes: { ...about, reason: error },
    };
}
