// Completes a container's view with its networks, ports, mount paths and log path.

import { NetworkPlace } from "../../proto/gen/containers.ts";
import { ContainerStatus_Health as Health } from "../../proto/gen/objects.ts";
import { Mount_Type } from "../../proto/gen/specs.ts";
import { isPlugin } from "../../proto/model/volume/drivers.ts";
import type { HealthState } from "../container/health/state.ts";
import { withDefaultPropagation } from "../container/spec/mounts.ts";
import type { EngineDeps } from "./deps.ts";
import type { ContainerView, HealthView } from "./types.ts";

const UNCONNECTED = { id: "", address: "", addressV6: "", gateway: "", gatewayV6: "", mac: "", dnsNames: [] };

const HEALTH = { [Health.STARTING]: "starting", [Health.HEALTHY]: "healthy", [Health.UNHEALTHY]: "unhealthy" } as const;

export function healthView({ failures, health }: HealthState, log: HealthView["log"]): HealthView | undefined {
  return health === Health.NONE ? undefined : { status: HEALTH[health], failingStreak: failures, log };
}

export function viewOf(
  { execs, logs, network, volumes }: EngineDeps,
  info: Omit<ContainerView, "networks" | "ports" | "mounts" | "execIds" | "logPath">,
  networkNames: Readonly<Record<string, string>>,
): ContainerView {
  const { config, dir, id } = info;
  const { endpoints, ports } = network.connectionsOf(id);
  const connected = endpoints.map(({ networkName: name, ...endpoint }) => {
    const attachment = config.places.find((each) => each.network === endpoint.networkId);
    return { ...endpoint, name, place: attachment ?? NetworkPlace.create({ network: endpoint.networkId }) };
  });
  const others = config.places
    .filter((attachment) => !connected.some((each) => each.place === attachment))
    .map((attachment) => {
      const name = networkNames[attachment.network] ?? network.nameOf(attachment.network) ?? attachment.network;
      return { ...UNCONNECTED, name, networkId: attachment.network, place: attachment };
    });
  return {
    ...info,
    networks: [...connected, ...others],
    ports,
    mounts: config.container.mounts.map((mount) => {
      const path = mount.type === Mount_Type.VOLUME ? volumes.dirOf(mount.source) : mount.source;
      const driver = mount.type === Mount_Type.VOLUME ? volumes.driverOf(mount.source) : undefined;
      return { mount: withDefaultPropagation(mount, dir), path, ...(isPlugin(driver ?? "") && { driver }) };
    }),
    execIds: info.state.pid === 0 ? [] : execs.idsOf(id),
    logPath: config.container.logDriver === "none" ? "" : logs.pathOf({ id, dir }),
  };
}

/** Swarm's name for a task's container, even if it shows Compose's. Otherwise the container's name. */
export function uniqueNameOf({ config, name, owner }: ContainerView): string {
  return (owner === "task" ? config.container.labels["com.docker.swarm.task.name"] : undefined) ?? name;
}
