// What one container uses, from its control group (v1 or v2) and its network namespace.

import { type CgroupMeter, type CgroupUsage, type Container, readBriefly } from "../../native/index.ts";
import { isSwarmError } from "../../proto/base/errors.ts";
import { PERIOD_US, specResources } from "../container/spec-limits.ts";
import type { ContainerView } from "../engine/types.ts";
import { netDevices } from "../engine/usage/proc.ts";
import { interfacesOf } from "../engine/usage/stats.ts";
import type { DetailedSample, TaskIdentity } from "./types.ts";

/** Undefined for a step of a build, and for one that has just ended. */
export function sampleContainer(
  running: Container,
  view: ContainerView,
  meter?: CgroupMeter,
): DetailedSample | undefined {
  if (view.owner === "build") return undefined;
  const { period = PERIOD_US, quota } = specResources(view.config).cpu ?? {};
  try {
    const usage = running.usage(meter?.read ?? readBriefly);
    // Processes are counted last: with some left, all before was read of a group that was there.
    if (usage.pids.current === 0) return undefined;
    const { details, usedBytes } = usage.memory;
    // Traffic counts for the owner of a namespace alone.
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

export function taskOf({ config, name, owner }: ContainerView): TaskIdentity | undefined {
  if (owner !== "task") return undefined;
  const { labels } = config.container;
  return {
    id: labels["com.docker.swarm.task.id"] ?? "",
    name: name.slice(0, name.lastIndexOf(".")),
    serviceId: labels["com.docker.swarm.service.id"] ?? "",
    serviceName: labels["com.docker.swarm.service.name"] ?? "",
  };
}
