// Reverses the direction of a migration.

import { preconditionError, unlessCode } from "../../../proto/base/errors.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { newId } from "../../../proto/model/ids.ts";
import { isDown } from "../../../proto/model/node.ts";
import { imageWithDigest } from "../../../proto/model/image/service-image.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { all, withDocker } from "../hosts.ts";
import { volumeNames } from "../plan/copies.ts";
import { type Migration, type Side, saveRecord } from "../record.ts";
import { readCluster } from "../survey.ts";
import { inspect } from "./docker-side.ts";
import type { Move } from "./side.ts";

/** The record gets tsswarm's current specs, so that another turn restores the changes made there. */
export async function turn({ client, hosts }: Move, migration: Migration, target: Side): Promise<Migration> {
  const deployed = (await readCluster(client)).services;
  const services = migration.services.map((service) => ({
    ...service,
    spec: deployed.find(({ spec }) => spec.name === service.name)?.spec ?? service.spec,
  }));
  const phase = migration.owner === target ? "start" : "copy";
  const nodeIds = [...new Set([...migration.nodeIds, ...withDocker(hosts).map(({ node }) => node.id)])];
  return saveRecord(client, { ...migration, services, nodeIds, target, phase, attemptId: newId(systemRandom) });
}

/** Throws unless a stack that has run in tsswarm can return. */
export async function checkReturn(move: Move, { services, stacks }: Migration): Promise<void> {
  const { client, hosts, onProgress } = move;
  const down = hosts.find(({ node }) => isDown(node));
  if (down !== undefined)
    throw preconditionError(
      `node ${down.name} is down, and may still run the stack's containers: start it, or remove it`,
    );
  await all(services, async (service) => {
    if ((await inspect(move, service).catch(unlessCode("NotFound"))) === undefined)
      throw preconditionError(`service ${service.name} was removed from Docker, so there is no way back`);
  });
  const volumes = volumeNames(services);
  for (const { spec, specVersion } of (await readCluster(client)).services) {
    const moved = services.find(({ name }) => name === spec.name);
    const sharesVolume = spec.task.container.mounts.some(({ source }) => volumes.includes(source));
    if (moved === undefined && (sharesVolume || stacks.includes(spec.labels[STACK_LABEL] ?? "")))
      throw preconditionError(`service ${spec.name} belongs with the stack, and Docker lacks it: remove it first`);
    if (moved === undefined || specVersion === 1) continue;
    const isSameImage = imageWithDigest(spec.task.container) === imageWithDigest(moved.spec.task.container);
    const what = isSameImage ? "earlier settings" : "earlier image and settings";
    onProgress({
      kind: "warning",
      message: `WARNING: ${spec.name} was updated in tsswarm, and returns to its ${what}`,
    });
  }
}
