// Brings a record up to date with what users have changed in both clusters, and reverses its direction.

import { preconditionError } from "../../../proto/base/errors.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { type WarningText, asWarning, labeled } from "../../../proto/base/warning.ts";
import { newId } from "../../../proto/model/ids.ts";
import { imageWithDigest } from "../../../proto/model/image/service-image.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { storageKindOf } from "../../../proto/model/volume/storage.ts";
import { isLive } from "../docker-types.ts";
import { withDocker } from "../hosts.ts";
import { volumeNames } from "../plan/copies.ts";
import { dockerAllows } from "../plan/placement.ts";
import { type Migration, type Side, saveRecord } from "../record.ts";
import { type Swarm, readServices } from "../survey.ts";
import { isMarked } from "./docker-specs.ts";
import type { Move } from "./side.ts";
import { locateData } from "./tsswarm-data.ts";

/** The record gets tsswarm's current specs, so that another turn restores the changes made there. */
export async function turn({ client, hosts }: Move, migration: Migration, target: Side): Promise<Migration> {
  const deployed = await readServices(client);
  const services = migration.services.map((service) => {
    const spec = deployed.find((each) => each.spec.name === service.name)?.spec;
    return {
      ...service,
      spec: spec ?? service.spec,
      ...(migration.phase === "done" && { isRemoved: spec === undefined }),
    };
  });
  const phase = migration.owner === target ? "start" : "copy";
  const nodeIds = [...new Set([...migration.nodeIds, ...withDocker(hosts).map(({ node }) => node.id)])];
  return saveRecord(client, { ...migration, services, nodeIds, target, phase, attemptId: newId(systemRandom) });
}

/** Adopts the services that a pipeline has deployed to Docker again, so that they are stopped and return as they are. */
export function withRedeployed(migration: Migration, { services, tasks }: Swarm): Migration {
  const adopted = migration.services.map((service) => {
    const found = services.find(({ Spec }) => Spec.Name === service.name);
    if (found === undefined || isMarked(found.Spec)) return service;
    const runs = !isJob(service.spec) && tasks.some((task) => task.ServiceID === found.ID && isLive(task));
    return { ...service, dockerId: found.ID, dockerSpec: found.Spec, isIdle: service.isIdle && !runs };
  });
  return { ...migration, services: adopted };
}

/** Throws unless a stack whose data tsswarm has can return. It changes nothing. */
export async function checkReturn(move: Move, migration: Migration, swarm: Swarm): Promise<void> {
  const { client, hosts, onProgress } = move;
  const down = hosts.find(({ node }) => isDown(node));
  if (down !== undefined)
    throw preconditionError(
      `node ${down.name} is down, and may still run the stack's containers: start it, or remove it`,
    );
  const removed = migration.services.find(({ dockerId }) => !swarm.services.some(({ ID }) => ID === dockerId));
  if (removed !== undefined)
    throw preconditionError(`service ${removed.name} was removed from Docker, so there is no way back`);
  const warnings = (await readServices(client)).flatMap((service) => checkService(migration, service) ?? []);
  const { copies, services } = await locateData(move, migration);
  for (const { dockerSpec, name, nodeIds, spec } of services) {
    const closed = swarm.hosts.find((host) => nodeIds.includes(host.node.id) && !dockerAllows(dockerSpec, host));
    if (closed !== undefined && !isGlobal(spec))
      throw preconditionError(
        `the data of ${name} is on ${closed.name}, where Docker would not start it: check that node's availability and labels in Docker, or run "tsswarm volume move"`,
      );
  }
  const deleted = copies.flatMap(({ isDeleted, name }) =>
    isDeleted === true
      ? asWarning("migrate-return", `tsswarm no longer has volume ${name}, so Docker uses its own`)
      : [],
  );
  for (const warning of [...warnings, ...deleted]) onProgress({ kind: "warning", message: labeled(warning) });
}

/** Returns a warning if one of the group's services was updated. */
function checkService(
  { services, stacks }: Migration,
  { previousSpec, spec }: NormalizedService,
): WarningText | undefined {
  const moved = services.find(({ name }) => name === spec.name);
  if (moved === undefined) {
    const sharesVolume = spec.task.container.mounts.some(({ source }) => volumeNames(services).includes(source));
    if (!sharesVolume && !stacks.includes(spec.labels[STACK_LABEL] ?? "")) return undefined;
    throw preconditionError(`service ${spec.name} belongs with the stack, and Docker lacks it: remove it first`);
  }
  if (volumesOf(spec) !== volumesOf(moved.spec))
    throw preconditionError(
      `service ${spec.name} mounts other volumes than in Docker, so its data would not return: mount ${volumesOf(moved.spec) || "none"}`,
    );
  if (previousSpec === undefined) return undefined;
  const isSameImage = imageWithDigest(spec.task.container) === imageWithDigest(moved.spec.task.container);
  return asWarning(
    "migrate-return",
    `${spec.name} was updated in tsswarm, and returns to its earlier ${isSameImage ? "" : "image and "}settings`,
  );
}

function volumesOf({ task }: NormalizedServiceSpec): string {
  const written = task.container.mounts.filter((mount) => storageKindOf(mount) === "local" && !mount.readOnly);
  return written
    .map(({ source, target }) => `${source} at ${target}`)
    .sort()
    .join(", ");
}
