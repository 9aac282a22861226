// Finds where tsswarm has a group's data. Volumes may have moved, or been deleted, since they came from Docker.

import { preconditionError, unlessCode } from "../../../proto/base/errors.ts";
import { type VolumeCopy as StoredCopy, VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { isGlobal } from "../../../proto/model/service/mode.ts";
import { isPerNode } from "../../../proto/model/volume/storage.ts";
import { retry } from "../../client/follow.ts";
import { hostOf } from "../copy-step.ts";
import { all, onHost } from "../hosts.ts";
import { volumeNames } from "../plan/copies.ts";
import { checkedOrder } from "../plan/placement.ts";
import type { Migration, MovedService, VolumeCopy } from "../record.ts";
import { readVolumes } from "../survey.ts";
import type { Move } from "./side.ts";

export async function locateData(move: Move, migration: Migration): Promise<Migration> {
  const { client } = move;
  const names = volumeNames(migration.services);
  const control = await client.control();
  const { operations } = await retry(client, () => control.listVolumeOperations({}, client));
  const busy = operations.find(({ volume }) => names.includes(volume));
  if (busy !== undefined)
    throw preconditionError(`a ${busy.kind} of volume ${busy.volume} is in progress: wait for it`);
  const volumes = await readVolumes(client);
  const copies = (await all(names, (name) => copiesOf(move, { name, migration, stored: volumes }))).flat();
  const services = migration.services.map((service) => ({
    ...service,
    nodeIds: nodesOf(service, { copies, stored: volumes }),
  }));
  return { ...migration, copies, services };
}

async function copiesOf(
  { client, hosts }: Move,
  {
    migration,
    name,
    stored,
  }: { readonly name: string; readonly migration: Migration; readonly stored: readonly StoredCopy[] },
): Promise<readonly VolumeCopy[]> {
  const before = migration.copies.filter((copy) => copy.name === name);
  const listed = stored.filter((copy) => copy.name === name);
  // The leader may not have heard from the node yet.
  if (listed.length === 0)
    return all(before, async (copy) => {
      const found = await onHost(client, hostOf(hosts, copy.nodeId), (local) =>
        local.inspectVolume({ name }, client).catch(unlessCode("NotFound")),
      );
      return { ...copy, isDeleted: found === undefined };
    });
  if (!listed.some(isCurrent))
    throw preconditionError(
      `tsswarm has no current copy of volume ${name}: restore it, or remove all its copies to return to Docker's data`,
    );
  return listed.filter(isCurrent).map(({ nodeId }) => {
    const host = hostOf(hosts, nodeId);
    if (host.docker !== undefined) return { name, nodeId, labels: before[0]?.labels ?? {} };
    throw preconditionError(
      `volume ${name} is on ${host.name}, and ${host.problem}: repair that, or run "tsswarm volume move"`,
    );
  });
}

function isCurrent({ disk, missing, shared, stale }: StoredCopy): boolean {
  return !stale && !missing && !shared && (disk?.state ?? VolumeDisk_State.ACTIVE) === VolumeDisk_State.ACTIVE;
}

/** Each task needs a node that has all of its volumes, and their homes if they have any. */
export function nodesOf(
  { isBound, isIdle, name: service, nodeIds, spec, volumes }: MovedService,
  { copies, stored }: { readonly copies: readonly VolumeCopy[]; readonly stored: readonly StoredCopy[] },
): readonly string[] {
  // These have their own data on each node.
  if (isIdle || isGlobal(spec) || volumes.length === 0 || spec.task.container.mounts.some(isPerNode)) return nodeIds;
  const holdersOf = (name: string): readonly string[] => {
    const homes = stored.filter((copy) => copy.name === name && copy.homeOf.includes(service));
    return (homes.length > 0 ? homes : copies.filter((copy) => copy.name === name)).map(({ nodeId }) => nodeId);
  };
  const fitting = (slot: number, earlier: readonly string[]): readonly string[] => {
    const holders = volumes.filter((each) => each.slot === 0 || each.slot === slot).map(({ name }) => holdersOf(name));
    const candidates = [...new Set([...earlier, ...(isBound ? [] : holders.flat())])];
    const found = candidates.filter((id) => holders.every((ids) => ids.length === 0 || ids.includes(id)));
    if (found.length > 0) return found;
    throw preconditionError(`no node has all the data of ${service}: bring it together with "tsswarm volume move"`);
  };
  if (!volumes.some(({ slot }) => slot > 0)) return fitting(0, nodeIds);
  return checkedOrder(
    service,
    nodeIds.flatMap((id, at) => fitting(at + 1, [id]).slice(0, 1)),
  );
}
