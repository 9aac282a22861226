// Says whose data a new container's binds of Docker's data directory will show.

import { type DockerHost, whyLiteral } from "../../../../agent/index.ts";
import type { ContainerSpec } from "../../../../proto/gen/specs.ts";
import {
  DOCKER_PATHS_LABEL,
  labelWarnings,
  mappedWarning,
  withMappedBinds,
} from "../../../../proto/model/volume/docker-paths.ts";

export function mountWarnings(container: ContainerSpec, host?: DockerHost): string[] {
  const mapped = withMappedBinds(container).filter(({ bindMapped }) => bindMapped);
  const isChosen = container.labels[DOCKER_PATHS_LABEL] === "mapped";
  const ofBinds = mapped.flatMap((mount) => whyLiteral(mount, host) ?? (isChosen ? [] : mappedWarning(mount)));
  return [...labelWarnings(container.labels), ...ofBinds];
}
