// Selects the events that a user with stacks may know of. An event can outlive its object, so its attributes decide.

import type { ClusterEvent } from "../../../proto/gen/events.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import { NameHider } from "./hide-names.ts";
import type { Scope } from "../../lifecycle/users/scope/scope.ts";

type Event = Pick<ClusterEvent, "type" | "attributes">;

/** Returns undefined for a hidden event. */
export function scopedEvent<E extends Event>(scope: Scope, event: E): E | undefined {
  if (!seesEvent(scope, event)) return undefined;
  const hider = new NameHider(scope);
  const shown = ([key, text]: readonly [string, string]): readonly [string, string] => {
    if (key === "reason") return [key, hider.text(text)];
    if (key !== "home" && !key.startsWith("home.")) return [key, text];
    return [key, text.replace(/\S+/g, (name) => (scope.seesService(name) ? name : HIDDEN))];
  };
  return { ...event, attributes: Object.fromEntries(Object.entries(event.attributes).map(shown)) };
}

function seesEvent(scope: Scope, { attributes, type }: Event): boolean {
  const { name = "", stack } = attributes;
  switch (type) {
    case "cluster":
    case "leader":
    case "node":
      return true;
    case "stack":
      return scope.hasStack(name);
    case "container": {
      const service = scope.view.services.get(attributes["com.docker.swarm.service.id"] ?? "");
      return service === undefined ? scope.hasStack(attributes[STACK_LABEL]) : scope.sees("service", service);
    }
    case "network":
    case "secret":
    case "config":
    case "service":
      return scope.hasStack(stack) || scope.isGranted(type, name);
    case "volume_copy":
      return scope.seesVolume(name);
    default:
      return scope.hasStack(stack);
  }
}
