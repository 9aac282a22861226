// Determines whether a name that this node lacks was built, loaded or tagged on another manager. Services record this
// for their own image, which works even while that manager is down. The managers' current tags cover the other cases.

import type { FindTagRequest, TagOnNode } from "../../../proto/gen/blobs.ts";
import type { PinnedImage } from "../../../proto/gen/local.ts";
import { tagOfImage } from "../../../proto/model/image/reference.ts";
import { isSameTag } from "../../../proto/model/image/service-image.ts";

export interface ClusterNames {
  /**
   * Returns the images that services run under a tag, most recently updated first. Empty on a node that is not a
   * manager.
   */
  readonly pinnedAs: (tag: string) => readonly PinnedImage[];
  /** What the tag refers to on the other managers, or on all other nodes, as far as the leader knows. */
  readonly findTag: (
    tag: string,
    signal: AbortSignal,
    scope?: Omit<FindTagRequest, "tag">,
  ) => Promise<readonly TagOnNode[]>;
}

export interface LocalCandidate extends PinnedImage {
  /**
   * A manager currently reports this local image under the name. Otherwise only a service records it, and it may have
   * been pushed since.
   */
  readonly isReported: boolean;
}

/**
 * Returns the local images that the name may refer to, best first. If there are none, its registry decides. `current`
 * is the image that the service runs.
 */
export async function localElsewhere(
  cluster: ClusterNames,
  { current, name }: { readonly name: string; readonly current?: PinnedImage | undefined },
  signal: AbortSignal,
): Promise<readonly LocalCandidate[]> {
  const tag = tagOfImage(name);
  if (tag === undefined) return [];
  const isOwn = current !== undefined && current.digest !== "" && isSameTag(current.image, name);
  const found = await cluster.findTag(tag, signal);
  const published = new Set(found.filter((each) => each.tag?.isLocal === false).map(({ hostname }) => hostname));
  const pinned = isOwn ? [current] : cluster.pinnedAs(tag);
  const held = found.flatMap((each) => localImageAt(name, each));
  // Services pinned by an older release do not record where their image came from.
  const recorded = pinned
    .map((image) => {
      const reported = held.find(({ digest }) => digest === image.digest);
      return { ...image, local: image.local ?? reported?.local, isReported: reported !== undefined };
    })
    .filter(({ local }) => local !== undefined);
  if (recorded.length > 0)
    return recorded
      .filter(({ local }) => !published.has(local?.node ?? ""))
      .map(
        (image) =>
          held.find(({ digest, local }) => local?.node === image.local?.node && digest !== image.digest) ?? image,
      );
  // A name that a service or a manager resolved through a registry keeps referring to the registry.
  if (published.size > 0 || pinned.length > 0) return [];
  return held.sort((a, b) => (b.local?.createdAtMs ?? 0) - (a.local?.createdAtMs ?? 0));
}

export function localImageAt(image: string, { hostname: node, tag }: TagOnNode): readonly LocalCandidate[] {
  if (tag?.isLocal !== true) return [];
  const { architecture, createdAtMs, digest, os } = tag;
  const platforms = architecture === "" ? [] : [{ architecture, os }];
  return [{ image, digest, platforms, local: { node, createdAtMs }, serviceId: "", isReported: true }];
}
