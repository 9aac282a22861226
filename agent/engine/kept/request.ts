// A kept container as a unit is asked to make it, with what is known only at its start: other containers' processes, the gateway.

import type { ContainerRequest, Neighbour } from "../../container/request.ts";
import type { NetworkRequest } from "../../network/request.ts";
import { peerOf } from "../config.ts";
import { conflict } from "../errors.ts";
import type { EngineParts } from "../parts.ts";
import { type Stored, isLasting } from "./records.ts";

const HOST_GATEWAY = /^host-gateway(?=\s)/;

export async function requestOf(parts: EngineParts, stored: Stored): Promise<ContainerRequest> {
  const { id } = stored;
  const { container, limits, networkMode, options } = stored.config;
  const needsGateway = container.hosts.some((line) => HOST_GATEWAY.test(line));
  const gateway = needsGateway ? await parts.network.hostGateway(parts.signal) : "";
  const hosts = container.hosts.map((line) => line.replace(HOST_GATEWAY, gateway));
  // It is merged already: no entrypoint means none, not the image's.
  const command = container.command.length === 0 ? [""] : container.command;
  return {
    id,
    title: id,
    spec: { ...container, command, hosts },
    limits,
    options,
    variables: {},
    annotations: {},
    network: networkRequestOf(stored),
    isLasting: isLasting(stored),
    joins: { network: peer(parts, networkMode), pid: peer(parts, options.pid), ipc: peer(parts, options.ipc) },
  };
}

export function networkRequestOf({ config, name }: Stored): NetworkRequest {
  const { container, networkMode: mode, places, ports } = config;
  const machine = { mode, places, ports, name, hostname: container.hostname };
  return { taskId: "", networks: [], ports: [], dnsServers: container.dnsServers, machine };
}

function peer({ directory }: EngineParts, mode: string): Neighbour | undefined {
  const ref = peerOf(mode);
  if (ref === undefined) return undefined;
  const { dir, name, state } = directory.find(ref).view();
  if (state.pid !== 0) return { pid: state.pid, dir };
  throw conflict(`cannot join a namespace of a non running container: container ${name} is ${state.status}`);
}
