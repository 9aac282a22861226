// The specifications with which Docker's services are stopped and started again. Pure.

import { equalValues } from "../../../proto/base/equal.ts";
import { Fields } from "../../docker/json/fields.ts";
import { mergeJson, valueAt, withValueAt } from "../../docker/json/swarm/json-paths.ts";
import type { JsonObject } from "../../docker/json/value.ts";
import { NOWHERE, PARKED_LABEL } from "../docker-types.ts";
import type { MovedService } from "../record.ts";

const MARK = { Labels: { [PARKED_LABEL]: "true" } };
const MOUNTS = ["TaskTemplate", "ContainerSpec", "Mounts"];

/** Undefined for a global service. */
export function replicasIn(spec: JsonObject): number | undefined {
  return valueAt(spec, ["Mode", "Replicated", "Replicas"]) as number | undefined;
}

export function isMarked(spec: JsonObject): boolean {
  return valueAt(spec, ["Labels", PARKED_LABEL]) !== undefined;
}

export function isParked(spec: JsonObject): boolean {
  return equalValues(spec, parked(spec));
}

/** Without tasks. The ports stay, so that Docker gives them to no other service. */
export function parked(spec: JsonObject): JsonObject {
  const Constraints = [...new Set([...constraintsIn(spec), NOWHERE])];
  const change =
    replicasIn(spec) === undefined
      ? { TaskTemplate: { Placement: { Constraints } } }
      : { Mode: { Replicated: { Replicas: 0 } } };
  return mergeJson(spec, { ...MARK, ...change }) as JsonObject;
}

export function restored({ dockerSpec, namedVolumes }: MovedService): JsonObject {
  if (namedVolumes.length === 0) return dockerSpec;
  const mounts = Fields.of(dockerSpec).object("TaskTemplate").object("ContainerSpec").objects("Mounts");
  return withValueAt(dockerSpec, MOUNTS, [
    ...mounts.flatMap((mount) =>
      namedVolumes.some(({ target }) => target === mount.string("Target")) ? [] : (mount.json as JsonObject),
    ),
    ...namedVolumes.map(({ name, target }) => ({ Type: "volume", Source: name, Target: target })),
  ]);
}

/** Keeps tasks off the other nodes. Docker replaces no task when only its placement changes and it still fits. */
export function pinned(
  spec: JsonObject,
  pin: { readonly replicas: number; readonly excluded: readonly string[] },
): JsonObject {
  const Constraints = [...constraintsIn(spec), ...pin.excluded.map((id) => `node.id!=${id}`)];
  const change = {
    Mode: { Replicated: { Replicas: pin.replicas } },
    TaskTemplate: { Placement: { Constraints, Preferences: [] } },
  };
  return mergeJson(spec, { ...MARK, ...change }) as JsonObject;
}

function constraintsIn(spec: JsonObject): readonly string[] {
  return Fields.of(spec).object("TaskTemplate").object("Placement").strings("Constraints");
}
