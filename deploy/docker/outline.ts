// What Docker's events say of an object of the cluster: its name, and the few facts whose change they tell.

import type { StoreChange } from "../../proto/gen/control.ts";
import { type Node, type Service, UpdateStatus_State } from "../../proto/gen/objects.ts";
import { wholeNode, wholeService } from "../../proto/model/objects.ts";
import { imageText } from "../../proto/model/service-image.ts";
import { updateStateName } from "../../proto/model/update-plan.ts";
import { availabilityName, nodeStateName, roleName } from "./objects.ts";

export interface Outline {
  readonly type: string;
  readonly id: string;
  readonly name: string;
  readonly version: number;
  readonly createdAtMs: number;
  /** A service that only waits for its tasks to end. */
  readonly isRemoved: boolean;
  readonly facts: Readonly<Record<string, string>>;
}

/** Undefined for a kind that has no events. */
export function outlineOf(object: StoreChange["object"]): Outline | undefined {
  if (object === undefined) return undefined;
  const { version = 0, createdAtMs = 0 } = object.value.meta ?? {};
  const common = { type: object.$case, id: object.value.id, version, createdAtMs, isRemoved: false, facts: {} };
  switch (object.$case) {
    case "service":
      return { ...common, ...ofService(object.value), isRemoved: object.value.pendingDelete };
    case "node":
      return { ...common, ...ofNode(object.value) };
    case "network":
    case "secret":
    case "config":
      return { ...common, name: object.value.spec?.name ?? "" };
    default:
      return undefined;
  }
}

function ofService(service: Service): Pick<Outline, "name" | "facts"> {
  const { name, mode, task } = wholeService(service).spec;
  const state = service.updateStatus?.state ?? UpdateStatus_State.UNKNOWN;
  const facts = {
    image: imageText(task.container),
    replicas: mode.$case === "replicated" ? String(mode.value.replicas) : "",
    updatestate: state === UpdateStatus_State.UNKNOWN ? "" : updateStateName(state),
  };
  return { name, facts };
}

function ofNode(node: Node): Pick<Outline, "name" | "facts"> {
  const { description, role, spec, status } = wholeNode(node);
  const facts = {
    availability: availabilityName(spec.availability),
    role: roleName(role),
    state: nodeStateName(status.state),
  };
  return { name: description.hostname, facts };
}

/** "replicas.old" and "replicas.new". */
export function differences({ before, after }: Readonly<Record<"before" | "after", Outline>>): Record<string, string> {
  const changed: Record<string, string> = {};
  for (const [key, now] of Object.entries(after.facts)) {
    const old = before.facts[key] ?? "";
    if (old === now || now === "") continue;
    changed[`${key}.new`] = now;
    if (old !== "") changed[`${key}.old`] = old;
  }
  return changed;
}
