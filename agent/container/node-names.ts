// Resolves the names in a spec that differ per node: the Docker socket as a bind source, and host-gateway as an
// address. Specs store them as written, and they are resolved each time a container is created.

import { stat } from "node:fs/promises";
import { posix } from "node:path";
import { type ContainerSpec, type Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { HOST_GATEWAY } from "../../proto/model/task/host-name.ts";
import type { ContainerRequest } from "./request.ts";

export interface NodeNames {
  /** The path of this daemon's Docker API socket. */
  readonly dockerSocket: string;
  hostGateway(): Promise<string>;
}

const DOCKER_SOCKETS: readonly string[] = ["/var/run/docker.sock", "/run/docker.sock"];

export function bindsDockerSocket({ type, source }: Mount): boolean {
  return type === Mount_Type.BIND && DOCKER_SOCKETS.includes(posix.normalize(source));
}

export async function withNodeNames(
  { spec, prefersHostDocker = false }: ContainerRequest,
  names: NodeNames,
  isSocket: (path: string) => Promise<boolean> = isSocketHere,
): Promise<ContainerSpec> {
  const resolved = async (mount: Mount): Promise<Mount> => {
    if (!bindsDockerSocket(mount) || (prefersHostDocker && (await isSocket(mount.source)))) return mount;
    return { ...mount, source: names.dockerSocket, bindCreateSrc: false };
  };
  const gateway = spec.hosts.some((line) => HOST_GATEWAY.test(line)) ? await names.hostGateway() : "";
  const hosts = spec.hosts.map((line) => line.replace(HOST_GATEWAY, gateway));
  return { ...spec, hosts, mounts: await Promise.all(spec.mounts.map(resolved)) };
}

function isSocketHere(path: string): Promise<boolean> {
  return stat(path).then(
    (found) => found.isSocket(),
    () => false,
  );
}
