// Tracks the images on each node and their provenance, as reported to this leader. Provenance is retained after the
// last copy of an image is gone.

import { invalid } from "../../../../proto/base/errors.ts";
import type { ImageInventory, InventoryTag } from "../../../../proto/gen/blobs.ts";
import { STACK_LENGTH_MAX } from "../../../../proto/model/image/project-files.ts";
import { IMAGES_PER_NODE_MAX } from "./directory.ts";

export interface Provenance {
  /** Repositories that a node pulled it from or pushed it to. */
  readonly publishedIn: readonly string[];
  /** Whether a node built, loaded, imported or committed it. */
  readonly isLocal: boolean;
  /** Whether it was built for a deploy. Nodes remove such an image by themselves, so only managers are believed. */
  readonly isBuild: boolean;
}

interface NodeImages {
  /** The values are the stacks of project files. */
  readonly digests: ReadonlyMap<string, string | undefined>;
  readonly tags: ReadonlyMap<string, InventoryTag>;
  readonly isComplete: boolean;
}

const TAG_LENGTH_MAX = 512;
const STACKS_LENGTH_MAX = 65_536;
const PLATFORM_LENGTH_MAX = 64;
const PUBLISHED_IN_MAX = 10;
const REPOSITORY_LENGTH_MAX = 255;
/** Beyond this limit, the least recently reported images are evicted. */
const REMEMBERED_MAX = 50_000;

export class ImageInventories {
  readonly #ofNode = new Map<string, NodeImages>();
  /** By digest, least recently reported first. */
  readonly #provenance = new Map<string, Provenance>();

  get isEmpty(): boolean {
    return this.#provenance.size === 0;
  }

  replace(nodeId: string, { images, tags }: ImageInventory, { isManager }: { readonly isManager: boolean }): void {
    const digests = new Map(images.map(({ digest, filesStack }) => [digest, filesStack]));
    this.#ofNode.set(nodeId, {
      digests,
      tags: new Map(tags.map((each) => [each.tag, each])),
      isComplete: images.length < IMAGES_PER_NODE_MAX,
    });
    for (const { digest, isBuild = false, isLocal, publishedIn } of images) {
      const known = this.#provenance.get(digest);
      this.#provenance.delete(digest);
      this.#provenance.set(digest, {
        publishedIn: [...new Set([...publishedIn, ...(known?.publishedIn ?? [])])].slice(0, PUBLISHED_IN_MAX),
        isLocal: isLocal || known?.isLocal === true,
        isBuild: (isBuild && isManager) || known?.isBuild === true,
      });
    }
    for (const oldest of this.#provenance.keys()) {
      if (this.#provenance.size <= REMEMBERED_MAX) break;
      this.#provenance.delete(oldest);
    }
  }

  forget(nodeId: string): void {
    this.#ofNode.delete(nodeId);
  }

  /** Returns undefined if the node has not reported, or has more images than it can list. */
  has(nodeId: string, digest: string): boolean | undefined {
    const inventory = this.#ofNode.get(nodeId);
    if (inventory?.digests.has(digest) === true) return true;
    return inventory?.isComplete === true ? false : undefined;
  }

  filesStack(nodeId: string, digest: string): string | undefined {
    return this.#ofNode.get(nodeId)?.digests.get(digest);
  }

  tag(nodeId: string, tag: string): InventoryTag | undefined {
    return this.#ofNode.get(nodeId)?.tags.get(tag);
  }

  tags(nodeId: string): readonly InventoryTag[] {
    return [...(this.#ofNode.get(nodeId)?.tags.values() ?? [])];
  }

  /** Returns undefined if no node has reported the image to this leader. */
  provenance(digest: string): Provenance | undefined {
    return this.#provenance.get(digest);
  }
}

/** Throws InvalidArgument if the inventory exceeds its limits. */
export function checkInventory({ images, tags }: ImageInventory): void {
  if (images.length > IMAGES_PER_NODE_MAX) throw invalid(`an inventory lists at most ${IMAGES_PER_NODE_MAX} images`);
  const isLong = ({ architecture, imageId = "", os, stacks, tag }: InventoryTag): boolean =>
    Math.max(tag.length, imageId.length) > TAG_LENGTH_MAX ||
    stacks.join().length > STACKS_LENGTH_MAX ||
    Math.max(architecture.length, os.length) > PLATFORM_LENGTH_MAX;
  if (tags.length > IMAGES_PER_NODE_MAX || tags.some(isLong))
    throw invalid(`an inventory lists at most ${IMAGES_PER_NODE_MAX} tags of ${TAG_LENGTH_MAX} characters`);
  for (const { filesStack = "", publishedIn } of images) {
    if (filesStack.length > STACK_LENGTH_MAX)
      throw invalid(`a stack's name has at most ${STACK_LENGTH_MAX} characters`);
    if (publishedIn.length <= PUBLISHED_IN_MAX && publishedIn.every(({ length }) => length <= REPOSITORY_LENGTH_MAX))
      continue;
    throw invalid(
      `an inventory lists at most ${PUBLISHED_IN_MAX} repositories of ${REPOSITORY_LENGTH_MAX} characters for an image`,
    );
  }
}
