// Builds a container's event, with the attributes by which Docker's clients filter.

import type { EngineEvent } from "./events.ts";
import type { ContainerView } from "./types.ts";

export function containerEvent(
  { config, id, name }: ContainerView,
  action: string,
  more: EngineEvent["attributes"],
): Omit<EngineEvent, "atUs"> {
  const attributes = { ...config.container.labels, image: config.container.image, name, ...more };
  return { type: "container", action, id, attributes };
}
