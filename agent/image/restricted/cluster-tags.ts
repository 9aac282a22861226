// The tags of all managers as one deployer sees them, so that no answer depends on the manager that gives it. A tag
// stays on the manager that assigned it. Others fetch its image when they need it.

import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError, rewrap } from "../../../proto/base/errors.ts";
import type { InventoryTag, RemoveImageOnNodeRequest } from "../../../proto/gen/blobs.ts";
import { parseImageReference, tagOfImage } from "../../../proto/model/image/reference.ts";
import { buildScopeOf, isOwnTag, latestFirst, mayUseTag } from "../../../proto/model/users/images.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { type ReceiveOptions, fetchFromPeers } from "../peers/receive.ts";
import type { CallLeader } from "../peers/tracker-client.ts";
import type { ImageStore } from "../store/image-store.ts";

export interface ClusterTagsOptions extends Pick<ReceiveOptions, "peers"> {
  readonly images: ImageStore;
  readonly callLeader: CallLeader;
  readonly hostname: string;
  readonly clock: Clock;
}

export interface HeldTag {
  readonly tag: InventoryTag;
  readonly hostname: string;
  /** Undefined for this manager. */
  readonly nodeId?: string | undefined;
}

export class ClusterTags {
  readonly #options: ClusterTagsOptions;
  readonly #user: NormalizedUser;

  constructor(options: ClusterTagsOptions, user: NormalizedUser) {
    this.#options = options;
    this.#user = user;
  }

  /** Every assignment of the tag, or of all tags for "", latest first. A tag that was only pulled is not assigned. */
  async held(name: string, signal: AbortSignal): Promise<readonly HeldTag[]> {
    const { callLeader, hostname, images } = this.#options;
    const others = await callLeader((leader, options) => leader.listTags({ tag: name }, options), signal);
    return [...images.inventoryTags().map((tag) => ({ hostname, tag })), ...others.found]
      .flatMap(({ tag, ...node }) => (tag === undefined ? [] : [{ ...node, tag }]))
      .filter(({ tag }) => (name === "" || tag.tag === name) && (tag.isLocal || tag.stacks.length > 0))
      .sort(latestFirst);
  }

  /** By tag, the assignment that counts for the user. */
  async current(signal: AbortSignal): Promise<ReadonlyMap<string, HeldTag>> {
    const usable = (await this.held("", signal)).filter(({ tag }) => mayUseTag(this.#user, tag));
    return new Map(usable.reverse().map((each) => [each.tag.tag, each]));
  }

  /** The ID of an image on this node that the user may use, through a tag here or because it is their untagged build. */
  localId(ref: string): string | undefined {
    const { images } = this.#options;
    const user = this.#user;
    const found = images.ownership(ref);
    if (found === undefined) return undefined;
    if (found.tags.length > 0) return found.tags.some((tag) => mayUseTag(user, tag)) ? found.id : undefined;
    const former = Object.entries(images.metadata(found.id)?.tagStacks ?? {});
    return former.some(([key, stacks]) => key === buildScopeOf(user) || isOwnTag(user, { stacks }))
      ? found.id
      : undefined;
  }

  /** Like localId, but follows the tags of all managers. */
  async usableId(ref: string, signal: AbortSignal): Promise<string | undefined> {
    const current = await this.current(signal);
    const id = this.localId(ref);
    const named = current.get(tagOfImage(ref) ?? "");
    const held = named ?? (id === undefined ? identifiedBy(ref, [...current.values()])[0] : undefined);
    if (held?.nodeId === undefined) return id;
    if (id !== undefined) {
      // Managers of different architectures each have their own image under one name.
      const { architecture } = await this.#options.images.inspect(id);
      if (id === held.tag.imageId || !["", architecture].includes(held.tag.architecture)) return id;
    }
    return this.#fetch(held.tag, signal).catch((error: unknown) => {
      if (signal.aborted || !isSwarmError(error)) throw error;
      // It was pushed, so its registry may have it.
      if (!held.tag.isLocal) return undefined;
      throw rewrap(error, `cannot fetch image ${ref} from manager ${held.hostname}: ${error.message}`);
    });
  }

  async removeElsewhere(request: RemoveImageOnNodeRequest, signal: AbortSignal): Promise<void> {
    await this.#options.callLeader((leader) => leader.remove(request, { signal }), signal);
  }

  async #fetch({ digest, tag }: InventoryTag, signal: AbortSignal): Promise<string | undefined> {
    const { images } = this.#options;
    const here = await images.find(digest);
    // Anybody can put another index in front of a copy that was only pulled by digest.
    if (here?.digest === digest && images.metadata(here.id)?.roots[0]?.isByDigest !== true) return here.id;
    const request = { reference: { ...parseImageReference(tag), digest }, isReplica: true, isNamed: true };
    await Array.fromAsync(fetchFromPeers({ ...this.#options, store: images }, request, signal));
    return (await images.find(digest))?.id;
  }
}

/** The tags of the image with this digest, ID or ID prefix. Empty if that is ambiguous. */
export function identifiedBy(ref: string, held: readonly HeldTag[]): readonly HeldTag[] {
  const hash = `sha256:${ref.replace(/^(?:.*@)?sha256:(?=.)/, "")}`;
  const found = held.filter(({ tag }) => tag.digest === hash || (ref !== "" && tag.imageId?.startsWith(hash) === true));
  return new Set(found.map(({ tag }) => tag.imageId ?? tag.digest)).size === 1 ? found : [];
}
