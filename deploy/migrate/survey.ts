// Reads both clusters. It changes nothing.

import { preconditionError } from "../../proto/base/errors.ts";
import type { StoreChange } from "../../proto/gen/control.ts";
import type { VolumeCopy } from "../../proto/gen/volumes.ts";
import { type NormalizedService, normalizeCluster, normalizeService } from "../../proto/model/objects.ts";
import { type VolumePolicyName, volumePolicyOf } from "../../proto/model/volume/storage.ts";
import { readSnapshot, retry } from "../client/follow.ts";
import type { OperationClient } from "../client/operation.ts";
import type * as Docker from "./docker-types.ts";
import { EXPORT_SERVICE, networkIdsOf } from "./docker-types.ts";
import { type Host, all, docker, withDocker } from "./hosts.ts";

export interface DockerHost extends Host {
  readonly dockerNode: Docker.DockerNode;
  /** The running ones. */
  readonly containers: readonly Docker.DockerContainer[];
  readonly volumes: readonly Docker.DockerVolume[];
}

export interface Swarm {
  readonly manager: Host;
  /** The hosts that are in both clusters. */
  readonly hosts: readonly DockerHost[];
  readonly nodes: readonly Docker.DockerNode[];
  readonly services: readonly Docker.DockerService[];
  readonly tasks: readonly Docker.DockerTask[];
  readonly networks: readonly Docker.DockerNetwork[];
  readonly secret: readonly Docker.DockerFile[];
  readonly config: readonly Docker.DockerFile[];
}

export interface Cluster {
  readonly services: readonly NormalizedService[];
  readonly volumes: readonly VolumeCopy[];
  readonly volumePolicy: VolumePolicyName;
  readonly names: Readonly<Record<"network" | "secret" | "config", ReadonlySet<string>>>;
}

export function dockerManager(hosts: readonly Host[]): Host {
  const managers = hosts.filter((host) => host.docker?.Swarm.ControlAvailable === true);
  const [manager] = managers;
  if (manager === undefined) {
    const problems = hosts.map(({ name, problem }) => `\n  ${name}: ${problem || "it is a worker of Docker's"}`);
    throw preconditionError(
      `no tsswarm node is on a Docker Swarm manager: install tsswarm on one, and join it to this cluster${problems.join("")}`,
    );
  }
  const other = managers.find((host) => host.docker?.Swarm.Cluster?.ID !== manager.docker?.Swarm.Cluster?.ID);
  if (other === undefined) return manager;
  throw preconditionError(`${manager.name} and ${other.name} manage different Docker swarms: join one swarm at a time`);
}

export async function readSwarm(client: OperationClient, candidates: readonly Host[]): Promise<Swarm> {
  const manager = dockerManager(candidates);
  const list = <T>(kind: string): Promise<readonly T[]> => docker(client, manager, `GET /${kind}`);
  const nodes = await list<Docker.DockerNode>("nodes");
  const hosts = await all(withDocker(candidates), async (host): Promise<DockerHost[]> => {
    const dockerNode = nodes.find(({ ID }) => ID === host.docker?.Swarm.NodeID);
    if (dockerNode === undefined) return [];
    const { Volumes } = await docker<{ Volumes: Docker.DockerVolume[] | null }>(client, host, "GET /volumes");
    return [{ ...host, dockerNode, volumes: Volumes ?? [], containers: await containersOn(client, host) }];
  });
  const services = (await list<Docker.DockerService>("services")).filter(({ Spec }) => Spec.Name !== EXPORT_SERVICE);
  const networks = await list<Docker.DockerNetwork>("networks");
  // The list has the local networks `host` and `bridge`, and services refer to the swarm's.
  const unlisted = [...new Set(services.flatMap(networkIdsOf))].filter((id) => !networks.some(({ Id }) => Id === id));
  const predefined = await all(unlisted, (ref) =>
    docker<Docker.DockerNetwork>(client, manager, "GET /networks/{ref}", { ref }),
  );
  return {
    manager,
    nodes,
    hosts: hosts.flat(),
    services,
    tasks: await list("tasks"),
    networks: [...networks, ...predefined],
    secret: await list("secrets"),
    config: await list("configs"),
  };
}

export function containersOn(client: OperationClient, host: Host): Promise<readonly Docker.DockerContainer[]> {
  return docker(client, host, "GET /containers/json");
}

async function readObjects(
  client: OperationClient,
  kinds: Parameters<typeof readSnapshot>[1],
): Promise<readonly NonNullable<StoreChange["object"]>[]> {
  return (await retry(client, () => readSnapshot(client, kinds))).flatMap(({ object }) => object ?? []);
}

export async function readServices(client: OperationClient): Promise<Cluster["services"]> {
  return (await readObjects(client, ["service"]))
    .flatMap((object) => (object.$case === "service" ? normalizeService(object.value) : []))
    .filter(({ pendingDelete }) => !pendingDelete);
}

export async function readVolumes(client: OperationClient): Promise<Cluster["volumes"]> {
  return (await readObjects(client, ["volume"])).flatMap((object) => (object.$case === "volume" ? object.value : []));
}

export async function readCluster(client: OperationClient): Promise<Cluster> {
  const objects = await readObjects(client, ["cluster", "network", "secret", "config"]);
  const names = (kind: "network" | "secret" | "config"): ReadonlySet<string> =>
    new Set(objects.flatMap((object) => (object.$case === kind ? (object.value.spec?.name ?? []) : [])));
  return {
    services: await readServices(client),
    volumes: await readVolumes(client),
    volumePolicy: volumePolicyOf(
      objects.flatMap((object) => (object.$case === "cluster" ? normalizeCluster(object.value) : []))[0],
    ),
    names: { network: names("network"), secret: names("secret"), config: names("config") },
  };
}
