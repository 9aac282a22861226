// Warns about a new container's binds of Docker's data directory that will not show tsswarm's data.

import { isDockerdInstalled } from "../../../../agent/index.ts";
import type { ContainerSpec } from "../../../../proto/gen/specs.ts";
import { dockerdWarning, labelWarnings, withMappedBinds } from "../../../../proto/model/volume/docker-paths.ts";

export function mountWarnings(container: ContainerSpec, hasDockerd: () => boolean = isDockerdInstalled): string[] {
  const literal = withMappedBinds(container).filter(({ bindMapped }) => bindMapped && hasDockerd());
  return [...labelWarnings(container.labels), ...literal.map(dockerdWarning)];
}
