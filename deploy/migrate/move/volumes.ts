// Hands a group's volumes from one cluster to the other, each on its own node.

import { RemoveVolumeRequest_Scope } from "../../../proto/gen/local.ts";
import { errorText, hasReason, unlessCode } from "../../../proto/base/errors.ts";
import { CopyDockerVolumeRequest_Step as Step } from "../../../proto/gen/migrate.ts";
import { type VolumeCopy as StoredCopy, VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { copyStep, hostOf } from "../copy-step.ts";
import { all, onHost } from "../hosts.ts";
import type { Migration } from "../record.ts";
import { readVolumes } from "../survey.ts";
import { type Move, say, until } from "./side.ts";

/** Nodes work side by side, each on one volume at a time. */
export async function copyVolumes(move: Move, { attemptId, copies, target }: Migration, step: Step): Promise<void> {
  const { client, hosts } = move;
  await all([...Map.groupBy(copies, ({ nodeId }) => nodeId).values()], async (onNode) => {
    for (const copy of onNode) {
      const { retainedPath } = await copyStep(client, hosts, {
        ...copy,
        step,
        attemptId,
        toDocker: target === "docker",
      });
      const where = `${retainedPath} on ${hostOf(hosts, copy.nodeId).name}`;
      if (retainedPath !== "") say(move, `Docker's earlier files are retained in ${where}`);
    }
  });
}

/**
 * Deletes tsswarm's copies, which must be outdated, with their replicas. A copy that may have changes of its own stays.
 */
export async function removeVolumes(move: Move, migration: Migration): Promise<void> {
  const copies = migration.copies.filter(({ isDeleted }) => isDeleted !== true);
  const { client, hosts } = move;
  const isCopied = ({ name, nodeId }: StoredCopy): boolean =>
    copies.some((copy) => copy.name === name && copy.nodeId === nodeId);
  const isSpare = ({ disk, name }: StoredCopy): boolean =>
    copies.some((copy) => copy.name === name) &&
    (disk?.state === VolumeDisk_State.RETIRED || disk?.state === VolumeDisk_State.REPLICA) &&
    !disk.diverged &&
    Object.keys(disk.kept?.ids ?? {}).length === 0;
  const remove = ({ name, nodeId }: Pick<StoredCopy, "name" | "nodeId">): Promise<string | undefined> =>
    onHost(client, hostOf(hosts, nodeId), (local) =>
      local.removeVolume({ name, scope: RemoveVolumeRequest_Scope.THIS_NODE }, client).catch(unlessCode("NotFound")),
    ).then(
      () => undefined,
      (error: unknown) => {
        // The containers of removed services hold it for a short time.
        if (hasReason(error, "volume-in-use")) return errorText(error);
        throw error;
      },
    );
  await until(move, async () => {
    const left = (await readVolumes(client)).filter((copy) => isCopied(copy) || isSpare(copy));
    // While the home exists, a deleted replica would be created again.
    const problems = [...(await all(copies, remove)), ...(await all(left.filter(isSpare), remove))];
    return problems.find((text) => text !== undefined) ?? (left[0] && `the leader still lists volume ${left[0].name}`);
  });
}
