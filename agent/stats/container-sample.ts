// Samples one container's usage from its cgroup (v1 or v2) and network namespace.

import { uniqueNameOf } from "../engine/view.ts";
import { type CgroupMeter, type CgroupUsage, type Container, readEssentialStats } from "../../native/index.ts";
import { isSwarmError } from "../../proto/base/errors.ts";
import { PERIOD_US, specResources } from "../container/spec/limits.ts";
import type { ContainerView } from "../engine/types.ts";
import { netDevices } from "./container/proc.ts";
import { interfacesOf } from "./container/docker-stats.ts";
import type { DetailedSample, TaskIdentity } from "./types.ts";

/** Returns undefined for a build container, and for one that has just exited. */
export function sampleContainer(
  running: Container,
  view: ContainerView,
  meter?: CgroupMeter,
): DetailedSample | undefined {
  if (view.owner === "build") return undefined;
  const { period = PERIOD_US, quota } = specResources(view.config).cpu ?? {};
  try {
    const usage = running.usage(meter?.read ?? readEssentialStats);
    // The process count is read last. If it is not zero, the cgroup still existed for all earlier reads.
    if (usage.pids.current === 0) return undefined;
    const { details, usedBytes } = usage.memory;
    // Traffic is attributed only to the container that owns the network namespace.
    const interfaces = /^(host$|container:)/.test(view.config.networkMode)
      ? []
      : interfacesOf(meter?.tryRead(`/proc/${running.pid}`, "net/dev") ?? netDevices(running.pid));
    return {
      id: view.id,
      name: view.name,
      image: view.config.container.image,
      task: taskOf(view),
      startedAtMs: view.state.startedAtMs,
      ...totalsOf(usage),
      workingSetBytes: Math.max(0, usedBytes - (details["total_inactive_file"] ?? details["inactive_file"] ?? 0)),
      memoryLimitBytes: view.config.limits.memoryBytes,
      processes: usage.pids.current,
      devices: interfaces.map(({ name, received, sent }) => {
        return { name, receivedBytes: received.bytes, sentBytes: sent.bytes };
      }),
      view,
      cpuLimit: quota === undefined ? undefined : { quotaUs: quota, periodUs: period },
      usage,
      interfaces,
    };
  } catch (error) {
    if (isSwarmError(error, "NotFound")) return undefined;
    throw error;
  }
}

export function totalsOf(usage: CgroupUsage): Pick<DetailedSample, "cpuUs" | "readBytes" | "writtenBytes"> {
  return {
    cpuUs: Math.round(usage.cpu.totalNs / 1000),
    readBytes: usage.disks.reduce((sum, disk) => sum + disk.readBytes, 0),
    writtenBytes: usage.disks.reduce((sum, disk) => sum + disk.writtenBytes, 0),
  };
}

export function taskOf(view: ContainerView): TaskIdentity | undefined {
  if (view.owner !== "task") return undefined;
  const { labels } = view.config.container;
  const name = uniqueNameOf(view);
  return {
    id: labels["com.docker.swarm.task.id"] ?? "",
    name: name.slice(0, name.lastIndexOf(".")),
    serviceId: labels["com.docker.swarm.service.id"] ?? "",
    serviceName: labels["com.docker.swarm.service.name"] ?? "",
  };
}
