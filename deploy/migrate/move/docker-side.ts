// Stops and starts a group's services in Docker. They are never removed, and those without tasks are never updated,
// because an update would run a job again.

import { equalValues } from "../../../proto/base/equal.ts";
import { isSwarmError, preconditionError, unlessCode } from "../../../proto/base/errors.ts";
import type { JsonObject } from "../../docker/json/value.ts";
import { hostOf } from "../copy-step.ts";
import * as Docker from "../docker-types.ts";
import { type DockerCall, all, docker, dockerBytes, withDocker } from "../hosts.ts";
import { writersOf } from "../plan/copies.ts";
import type { Migration, MovedService, VolumeCopy } from "../record.ts";
import { containersOn, dockerManager } from "../survey.ts";
import { isMarked, isParked, parked, pinned, replicasIn, restored } from "./docker-specs.ts";
import { type ClusterSide, type Health, type Move, namesOf, until, untilHealthy } from "./side.ts";

/** Docker reports a version conflict like any other failure. */
const UPDATE_ATTEMPTS_MAX = 5;

export const DOCKER_SIDE: ClusterSide = {
  title: "Docker",
  locate: checkUnchanged,
  async stop(move, { copies }, services) {
    const active = services.filter(({ isIdle }) => !isIdle);
    await all(active, (service) => update(move, service, parked).catch(unlessCode("NotFound")));
    await until(move, () => whyRunning(move, services, copies));
  },
  async start(move, migration) {
    const active = migration.services.filter(({ isIdle }) => !isIdle);
    const marked = await all(active, async (service) => ((await start(move, migration, service)) ? [service] : []));
    await untilHealthy(move, () => healthOf(move, active));
    // Until now, a task that failed could only start again on its data.
    await all(marked.flat(), (service) => update(move, service, () => restored(service)));
  },
};

function query<T>({ client, hosts }: Move, route: string, call?: DockerCall): Promise<T> {
  return docker(client, dockerManager(hosts), route, call);
}

function inspect(move: Move, { dockerId }: MovedService): Promise<Docker.DockerService> {
  return query(move, "GET /services/{ref}", { ref: dockerId });
}

async function tasksOf(move: Move, services: readonly MovedService[]): Promise<readonly Docker.DockerTask[]> {
  const service = services.map(({ dockerId }) => dockerId);
  if (service.length === 0) return [];
  const list = (call?: DockerCall): Promise<readonly Docker.DockerTask[]> => query(move, "GET /tasks", call);
  // The filter fails for a service that was removed, whose tasks may still run.
  const tasks = (await list({ filters: { service } }).catch(unlessCode("NotFound"))) ?? (await list());
  return tasks.filter(({ ServiceID }) => service.includes(ServiceID));
}

async function update(move: Move, service: MovedService, change: (spec: JsonObject) => JsonObject): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    const { ID, Spec, Version } = await inspect(move, service);
    const body = change(Spec);
    if (equalValues(body, Spec)) return;
    try {
      const call = { ref: ID, query: { version: String(Version.Index) }, body };
      await dockerBytes(move.client, dockerManager(move.hosts), "POST /services/{ref}/update", call);
      return;
    } catch (error) {
      if (attempt === UPDATE_ATTEMPTS_MAX || !isSwarmError(error, "FailedPrecondition")) throw error;
    }
  }
}

/** The plan may be old, and Docker moves a task that fails to any node. */
async function checkUnchanged(move: Move, migration: Migration): Promise<Migration> {
  const tasks = (await tasksOf(move, migration.services)).filter(Docker.isLive);
  await all(migration.services, async (service) => {
    const { Spec } = await inspect(move, service);
    if (isMarked(Spec)) return;
    const own = tasks.filter(({ ServiceID }) => ServiceID === service.dockerId);
    const isPlanned = migration.serving === "docker";
    const isSame = [service.dockerSpec, restored(service)].some((spec) => equalValues(spec, Spec));
    if (
      (isPlanned && (!isSame || (service.isIdle && own.length > 0))) ||
      !own.every((task) => isOnData(move, service, task))
    )
      throw preconditionError(`${service.name} has changed in Docker since the plan was made: run the command again`);
  });
  return { ...migration, copies: migration.copies.map((copy) => ({ ...copy, isDeleted: false })) };
}

function isOnData(
  move: Move,
  { dockerSpec, nodeIds, volumes }: MovedService,
  { NodeID, Slot = 0 }: Docker.DockerTask,
): boolean {
  const own = volumes.some(({ slot }) => slot > 0) ? nodeIds.slice(Slot - 1, Slot) : nodeIds;
  const isTied = own.length > 0 && (own !== nodeIds || replicasIn(dockerSpec) === nodeIds.length);
  return !isTied || own.some((id) => dockerIdOf(move, id) === NodeID);
}

function dockerIdOf({ hosts }: Move, nodeId: string): string {
  const host = hostOf(hosts, nodeId);
  if (host.docker === undefined)
    throw preconditionError(`node ${host.name} has data of the stack, but ${host.problem}`);
  return host.docker.Swarm.NodeID;
}

/** A task on a node that is down stays live, so it stops the move. */
async function whyRunning(
  move: Move,
  services: readonly MovedService[],
  copies: readonly VolumeCopy[],
): Promise<string | undefined> {
  const tasks = (await tasksOf(move, services)).filter(Docker.isLive);
  const running = services.filter(({ dockerId }) => tasks.some(({ ServiceID }) => ServiceID === dockerId));
  if (running.length > 0) return `Docker has not stopped ${namesOf(running)}: see "docker service ps"`;
  const written = services.flatMap(({ stopsFirst, volumes }) => (stopsFirst ? volumes.map(({ name }) => name) : []));
  const hosts = withDocker(move.hosts).filter(({ node }) => copies.some(({ nodeId }) => nodeId === node.id));
  const problems = await all(hosts, async (host) => {
    const containers = await containersOn(move.client, host);
    const [writer] = written.flatMap((name) => writersOf({ containers }, name));
    return writer && `container ${writer.Names[0]?.slice(1)} still runs in Docker on ${host.name}`;
  });
  return problems.find((problem) => problem !== undefined);
}

/**
 * Docker would start a task on any node, with an empty or outdated volume, so the tasks are pinned to the data. Returns
 * whether the service's specification has yet to be restored.
 */
async function start(move: Move, { serving }: Migration, service: MovedService): Promise<boolean> {
  // A service that was removed while Docker still served stays removed.
  const found = inspect(move, service);
  const Spec = (await (serving === "docker" ? found.catch(unlessCode("NotFound")) : found))?.Spec;
  if (Spec === undefined || !isMarked(Spec)) return false;
  const liveTasks = async (): Promise<readonly Docker.DockerTask[]> =>
    (await tasksOf(move, [service])).filter(Docker.isLive);
  if (isParked(Spec) && service.stopsFirst)
    await until(move, async () =>
      (await liveTasks()).length > 0 ? `Docker has not stopped ${service.name}` : undefined,
    );
  const spec = restored(service);
  const order = service.nodeIds.slice(0, replicasIn(spec) ?? 0).map((id) => dockerIdOf(move, id));
  const nodes = order.length === 0 ? [] : await query<readonly Docker.DockerNode[]>(move, "GET /nodes");
  for (let replicas = Math.max(1, replicasIn(Spec) ?? 0); replicas <= order.length; replicas += 1) {
    const excluded = nodes.map(({ ID }) => ID).filter((id) => !order.slice(0, replicas).includes(id));
    await update(move, service, () => pinned(spec, { replicas, excluded }));
    await until(move, async () => {
      const placed = (await liveTasks()).filter(Docker.isWanted);
      const problem = `Docker has not placed ${service.name} on the node with its data`;
      if (!placed.every((task) => isOnData(move, service, task))) throw preconditionError(problem);
      return placed.length >= replicas ? undefined : problem;
    });
  }
  if (order.length === replicasIn(spec)) return true;
  await update(move, service, () => spec);
  return false;
}

async function healthOf(move: Move, services: readonly MovedService[]): Promise<Health> {
  const current = await query<readonly Docker.DockerService[]>(move, "GET /services");
  const tasks = await tasksOf(move, services);
  const problems = services.flatMap(({ dockerId, name }) => {
    const spec = current.find(({ ID }) => ID === dockerId)?.Spec;
    if (spec === undefined) return [];
    const own = tasks.filter(({ ServiceID }) => ServiceID === dockerId);
    const wanted = replicasIn(spec) ?? Math.max(1, own.filter(Docker.isWanted).length);
    const running = own.filter(Docker.isRunning).length;
    const error = own.find(({ Status }) => Status.Err !== undefined)?.Status.Err;
    return running >= wanted ? [] : `Docker runs ${running} of ${wanted} tasks of ${name}${error ? `: ${error}` : ""}`;
  });
  return { problem: problems[0], taskIds: tasks.filter(Docker.isRunning).map(({ ID }) => ID) };
}
