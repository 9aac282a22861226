// `image rm` for a deployer: removes their tag from every manager, and then the unused copies of its image.

import { type HeldTag, type RestrictedImages, identifiedBy } from "../../../../agent/index.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import type { RemoveImageRequest, RemoveImageResponse } from "../../../../proto/gen/local.ts";
import { tagOfImage } from "../../../../proto/model/image/reference.ts";
import { isOwnTag } from "../../../../proto/model/users/images.ts";
import { denied } from "../../../../proto/model/users/permissions.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import type { GateDeps } from "../deps.ts";

export async function removeOwnImage(
  { components: { images }, local }: Pick<GateDeps, "components" | "local">,
  { rights: { user }, tags }: RestrictedImages,
  { force, ref }: RemoveImageRequest,
  context: CallContext,
): Promise<RemoveImageResponse> {
  const { signal } = context;
  const denial = denied(user, "may remove only the images that were built for their stacks, and without --force");
  if (force) throw denial;
  const all = await tags.held("", signal);
  const own = all.filter(({ tag }) => isOwnTag(user, tag));
  const [latest, ...earlier] = assignmentsOf(ref, own);
  if (latest === undefined) {
    const id = tags.localId(ref);
    if (id === undefined || images.ownership(id)?.tags.length !== 0) throw denial;
    return local.removeImage({ ref: id, force }, context);
  }
  const { tag: name } = latest.tag;
  // These go first, or a failure would bring one of them back into effect.
  for (const {
    nodeId,
    tag: { digest },
  } of earlier)
    await (nodeId === undefined
      ? images.untag(name)
      : tags.removeElsewhere({ nodeId, name, digest, keepsImage: true }, signal));
  let removed: RemoveImageResponse = { untagged: [name], deleted: [] };
  if (latest.nodeId === undefined) removed = await local.removeImage({ ref: name, force }, context);
  else
    await tags.removeElsewhere({ nodeId: latest.nodeId, name, digest: latest.tag.digest, keepsImage: false }, signal);
  const gone = [latest, ...earlier];
  for (const digest of new Set(gone.map(({ tag }) => tag.digest)))
    if (all.every((each) => each.tag.digest !== digest || gone.includes(each)))
      await tags.removeElsewhere({ nodeId: "", name: `${name}@${digest}`, digest, keepsImage: false }, signal);
  return removed;
}

/** Selects by name, or by the ID of an image that has one tag. */
function assignmentsOf(ref: string, own: readonly HeldTag[]): readonly HeldTag[] {
  const byName = Map.groupBy(own, ({ tag }) => tag.tag);
  const named = byName.get(tagOfImage(ref) ?? "");
  if (named !== undefined) return named;
  const found = identifiedBy(ref, own);
  const names = [...new Set(found.map(({ tag }) => tag.tag))];
  if (names.length > 1)
    throw preconditionError(`conflict: unable to delete ${ref} - remove its tags by name: ${names.join(", ")}`);
  const same = byName.get(names[0] ?? "") ?? [];
  // The tag may have moved on to another image.
  return same[0] === found[0] ? same : found;
}
