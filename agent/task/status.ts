// Describes a task's container for the status that is sent to the managers.

import type { ContainerStatus, ContainerStatus_Health } from "../../proto/gen/objects.ts";
import type { ContainerUnit } from "../container/unit.ts";
import type { Controller } from "../exec/executor.ts";

export function statusOf(
  unit: ContainerUnit,
  health: ContainerStatus_Health,
  anonymousPaths: readonly string[] = [],
  pulledDigest?: string,
): ReturnType<Controller["status"]> {
  const { existing, id, pid, record } = unit;
  if (record === undefined || existing.kind === "none" || existing.kind === "half") {
    return { container: undefined, ports: [] };
  }
  const exit = existing.kind === "ended" ? existing.exit : undefined;
  const container: ContainerStatus = {
    containerId: id,
    pid,
    signal: exit?.signal ?? 0,
    oomKilled: exit?.oomKilled ?? false,
    addresses: record.addresses,
    health,
    ...(anonymousPaths.length > 0 && { anonymousVolumes: { paths: anonymousPaths } }),
    ...(pulledDigest !== undefined && { pulledDigest }),
    ...(exit === undefined ? {} : { exitCode: exit.code }),
  };
  return { container, ports: record.ports };
}
