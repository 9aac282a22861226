// Decides which image a local name stands for, and whose it is, when another manager has to take the name over.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { InventoryTag } from "../../../proto/gen/blobs.ts";
import type { ImageNeed } from "../../../proto/model/image/needs.ts";
import { tagOfImage } from "../../../proto/model/image/reference.ts";
import { imageDigestOf } from "../../../proto/model/image/service-image.ts";
import { EVERY_STACK } from "../../../proto/model/users/images.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import { matchesStack } from "../../../proto/model/users/stacks.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { claimTag } from "../../lifecycle/users/images/names.ts";
import type { TransferDeps } from "./transfer.ts";

export type LocalName = Pick<InventoryTag, "createdAtMs" | "digest" | "stacks" | "tag">;

/**
 * Returns the names under which services use the local images in `needs`. Each stands for the newest release that a
 * service runs, which after a rollback is not the one that was tagged last. `reported` are the managers' tags.
 */
export function localNames(
  { sources, store }: Pick<TransferDeps, "sources" | "store">,
  needs: readonly ImageNeed[],
  reported: readonly InventoryTag[],
): readonly LocalName[] {
  const createdAt = ({ container }: ImageNeed): number => container.localImage?.createdAtMs ?? 0;
  const sorted = needs.toSorted((a, b) => Number(a.forRollback) - Number(b.forRollback) || createdAt(b) - createdAt(a));
  const byTag = Map.groupBy(reported, ({ tag }) => tag);
  return [...Map.groupBy(sorted, ({ container }) => tagOfImage(container.image))].flatMap(([tag, [need]]) => {
    const digest = need && imageDigestOf(need.container);
    if (tag === undefined || need === undefined || digest === undefined) return [];
    const known = byTag.get(tag) ?? [];
    const exact = known.find((each) => each.isLocal && each.digest === digest);
    // The name is a registry's.
    if (exact === undefined && (need.container.localImage === undefined || known.some(({ isLocal }) => !isLocal)))
      return [];
    // A name with a slash that nobody reports as local may have been pushed since, and a local tag would then hide the
    // registry's later releases.
    if (known.length === 0 && tag.includes("/") && !sources.locations.isReportedAsLocal(digest)) return [];
    const stacks =
      exact?.stacks ?? (known[0] && narrowed(known[0].stacks, need.stack)) ?? claimedFor(store.view(), need, tag);
    return stacks === undefined ? [] : [{ tag, digest, stacks, createdAtMs: createdAt(need) }];
  });
}

/**
 * The owners of a name that no manager has reported. A deployer's specification can call any image local, so it only
 * yields a name that the deployer could also build.
 */
function claimedFor(view: ReadTx, { stack }: ImageNeed, tag: string): readonly string[] | undefined {
  const deployers = view.users.all().filter((user) => ownsStack(user, stack));
  for (const user of deployers) {
    try {
      return narrowed(claimTag(view, user, { tag, current: undefined }), stack);
    } catch (error) {
      if (!isSwarmError(error, "PermissionDenied")) throw error;
    }
  }
  return deployers.length === 0 ? [] : undefined;
}

function narrowed(owners: readonly string[], stack: string | undefined): readonly string[] {
  return stack !== undefined && !owners.includes(EVERY_STACK) && matchesStack(owners, stack) ? [stack] : [];
}
