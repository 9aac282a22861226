// Image tags and IDs: resolving a reference, moving a tag and planning a removal, with Docker's rules and error texts.
// Pure.

import { type SwarmError, invalid, preconditionError } from "../../../proto/base/errors.ts";
import { familiarReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import { noSuchImage } from "../../../proto/model/image/no-such-image.ts";
import type { OwnedTag } from "../../../proto/model/users/images.ts";
import type { CleanupMark, ImageRoot, TagStacks } from "./image-metadata.ts";
import type { Images, StoredImage } from "./image-index.ts";

export type ImageMatch =
  | { readonly kind: "tag"; readonly image: StoredImage; readonly tag: string }
  /** Found by the digest of an index or a manifest. `repository` is set if the reference included a name. */
  | { readonly kind: "digest"; readonly image: StoredImage; readonly digest: string; readonly repository?: string }
  | { readonly kind: "id"; readonly image: StoredImage };

/** Limit on the digests of each kind recorded for one image. A tag that is pushed again every day keeps adding some. */
const ROOTS_MAX = 20;
const ID = /^(?:sha256:)?([0-9a-f]{64})$/;
const ID_PREFIX = /^(?:sha256:)?([0-9a-f]{1,64})$/;

/**
 * Resolves `ref` as a full ID or digest, then as a name, then as an ID prefix. Throws InvalidArgument if it is
 * malformed.
 */
export function findImage(images: Images, ref: string): ImageMatch | undefined {
  const whole = ID.exec(ref)?.[1];
  if (whole !== undefined) {
    const image = images.get(`sha256:${whole}`);
    return image === undefined ? byDigest(images, { digest: `sha256:${whole}` }) : { kind: "id", image };
  }
  const prefix = ID_PREFIX.exec(ref)?.[1];
  if (!ref.startsWith("sha256:")) {
    const reference = parseImageReference(ref);
    const { digest } = reference;
    if (digest !== undefined) return byDigest(images, { digest, repository: `${reference.domain}/${reference.path}` });
    const tag = familiarReference(reference);
    for (const image of images.values()) if (image.tags.includes(tag)) return { kind: "tag", image, tag };
  }
  if (prefix === undefined) return undefined;
  const fitting = [...images.values()].filter((image) => image.id.startsWith(`sha256:${prefix}`));
  if (fitting.length > 1) {
    throw invalid(`image ID prefix ${ref} is ambiguous: it matches ${fitting.length} images`);
  }
  return fitting[0] === undefined ? undefined : { kind: "id", image: fitting[0] };
}

/** Ignores the repository, because the same digest is the same image. */
function byDigest(
  images: Images,
  wanted: { readonly digest: string; readonly repository?: string },
): ImageMatch | undefined {
  const [image] = imagesByDigest(images, wanted.digest);
  return image === undefined ? undefined : { kind: "digest", image, ...wanted };
}

/** An index matches several images if other platforms were pulled too. */
export function imagesByDigest(images: Images, digest: string): readonly StoredImage[] {
  const isIt = (each: { readonly digest: string }): boolean => each.digest === digest;
  return [...images.values()].filter(({ roots }) => roots.some(({ manifests }) => manifests.some(isIt)));
}

/** Like findImage, but throws if there is no such image. */
export function requireImage(images: Images, ref: string): ImageMatch {
  const found = findImage(images, ref);
  if (found === undefined) throw noSuchImage(ref);
  return found;
}

/** Validates a new tag and returns it in familiar form. Throws InvalidArgument. */
export function parseNewTag(text: string): string {
  const reference = parseImageReference(text);
  if (reference.digest !== undefined) {
    throw invalid(`refusing to create a tag with a digest reference (${text})`);
  }
  // Look-ups would take such a tag for an image ID.
  if (familiarReference(reference).startsWith("sha256:"))
    throw invalid("refusing to create an ambiguous tag using digest algorithm as name");
  return familiarReference(reference);
}

/**
 * Returns `images` with `image` added under `tags`. Any other image loses those tags and may become untagged. `from`
 * says whether a registry or a local user assigned them. A tag keeps its stacks only while it stays on the same image.
 * Without `mark`, the image becomes a user's, and no later mark changes that.
 */
export function withTags(
  images: Images,
  image: StoredImage,
  tags: readonly string[],
  {
    atMs,
    from = "here",
    mark,
    tagStacks,
  }: {
    readonly atMs?: number;
    readonly from?: "registry" | "here" | "inherited";
    readonly mark?: CleanupMark | undefined;
    readonly tagStacks?: TagStacks | undefined;
  } = {},
): Images {
  const next = new Map<string, StoredImage>();
  const others = (list: readonly string[]): readonly string[] => list.filter((tag) => !tags.includes(tag));
  for (const [id, other] of images) {
    const loses = other.tags.some((tag) => tags.includes(tag));
    next.set(id, loses ? { ...other, tags: others(other.tags), pulledTags: others(other.pulledTags) } : other);
  }
  const own = next.get(image.id);
  const kept = Object.entries(own?.tagStacks ?? {}).filter(([tag]) => images.get(image.id)?.tags.includes(tag));
  const roots = mergedRoots([...image.roots, ...(own?.roots ?? [])]);
  return next.set(image.id, {
    ...image,
    // A tag stands for the first root from now on.
    roots: tags.length > 0 && roots[0]?.isByDigest === true ? roots.with(0, { ...roots[0], isByDigest: false }) : roots,
    tags: [...new Set([...(own?.tags ?? []), ...tags])].sort(),
    pulledTags: [...others(own?.pulledTags ?? []), ...(from === "registry" ? tags : [])],
    tagStacks: { ...Object.fromEntries(kept), ...tagStacks },
    taggedAtMs: Object.fromEntries(
      [...(own?.tags ?? []), ...tags].map((tag) => [tag, tags.includes(tag) ? atMs : own?.taggedAtMs?.[tag]]),
    ),
    inheritedTags: [...others(own?.inheritedTags ?? []), ...(from === "inherited" ? tags : [])],
    mark: own === undefined ? mark : mark && own.mark && (mark.isBuild ? mark : own.mark),
    cameAtMs: Math.max(image.cameAtMs, own?.cameAtMs ?? 0),
    lastUsedAtMs: Math.max(image.lastUsedAtMs, own?.lastUsedAtMs ?? 0),
  });
}

export function withoutTag(images: Images, tag: string): Images {
  const holder = findImage(images, tag)?.image;
  if (holder === undefined) return images;
  return new Map(images).set(holder.id, { ...holder, tags: holder.tags.filter((each) => each !== tag) });
}

export function ownedTagsOf({ pulledTags, tags, tagStacks }: StoredImage): readonly OwnedTag[] {
  return tags.map((tag) => ({ tag, stacks: tagStacks?.[tag] ?? [], isLocal: !pulledTags.includes(tag) }));
}

/**
 * Records that the image was pushed. The pushed digest becomes its primary digest, and the registry resolves the tag
 * from now on.
 */
export function withPushed(
  images: Images,
  found: ImageMatch,
  to: { readonly repository: string; readonly digest: string },
): Images {
  const { image } = found;
  const pushed = image.roots.flatMap((root): readonly ImageRoot[] => {
    const at = root.manifests.findIndex(({ digest }) => digest === to.digest);
    if (at < 0) return [];
    const there = { ...root, repositories: [to.repository], isInRegistry: true };
    // Only one platform of the index was pushed, so that registry does not have the index.
    return [at === 0 ? there : { ...there, manifests: root.manifests.slice(at), beside: [] }];
  });
  const roots = mergedRoots([...pushed, ...image.roots]);
  const pulledTags = [...new Set([...image.pulledTags, ...(found.kind === "tag" ? [found.tag] : [])])];
  return new Map(images).set(image.id, { ...image, roots, pulledTags });
}

/** Merges duplicate roots, combining their known locations. Those pulled by digest neither precede nor evict others. */
function mergedRoots(roots: readonly ImageRoot[]): readonly ImageRoot[] {
  const merged = new Map<string, ImageRoot>();
  const isByDigest = (root: ImageRoot): boolean => root.isByDigest === true;
  for (const root of roots.toSorted((a, b) => Number(isByDigest(a)) - Number(isByDigest(b)))) {
    const key = `${root.manifests[0]?.digest} ${root.manifests.at(-1)?.digest}`;
    const known = merged.get(key);
    merged.set(key, {
      ...(known ?? root),
      beside: [...new Map([...(known?.beside ?? []), ...root.beside].map((blob) => [blob.digest, blob])).values()],
      repositories: [...new Set([...(known?.repositories ?? []), ...root.repositories])],
      isInRegistry: root.isInRegistry || known?.isInRegistry === true,
    });
  }
  const all = [...merged.values()];
  return [false, true].flatMap((kind) => all.filter((root) => isByDigest(root) === kind).slice(0, ROOTS_MAX));
}

export interface Removal {
  readonly images: Images;
  readonly untagged: readonly string[];
  /** The image's ID if the image itself is deleted. */
  readonly deleted: string | undefined;
}

/** Plans the removal of `ref`. Throws FailedPrecondition with Docker's "conflict: ..." if it is not allowed. */
export function planRemoval(
  images: Images,
  options: { readonly ref: string; readonly force: boolean; readonly containers: (id: string) => number },
): Removal {
  const found = requireImage(images, options.ref);
  const { image } = found;
  const shortId = image.id.slice("sha256:".length, "sha256:".length + 12);
  const users = options.containers(image.id);
  const usedBy = users === 1 ? "a container on this node is" : `${users} containers on this node are`;
  if (found.kind === "id") {
    if (users > 0) {
      throw conflict(`unable to delete ${shortId} (cannot be forced) - ${usedBy} using it`);
    }
    if (image.tags.length > 1 && !options.force) {
      throw conflict(`unable to delete ${shortId} (must be forced) - image is referenced in multiple repositories`);
    }
    return { images: without(images, image.id), untagged: image.tags, deleted: image.id };
  }
  if (found.kind === "digest") return planByDigest(images, { ...found, ...options, users, usedBy });
  const tags = image.tags.filter((tag) => tag !== found.tag);
  if (tags.length === 0 && users > 0 && !options.force) {
    throw conflict(
      `unable to remove repository reference "${found.tag}" (must force) - ${usedBy} using its referenced image ${shortId}`,
    );
  }
  if (tags.length > 0 || users > 0) {
    return { images: new Map(images).set(image.id, { ...image, tags }), untagged: [found.tag], deleted: undefined };
  }
  return { images: without(images, image.id), untagged: [found.tag], deleted: image.id };
}

/** Removes the repository reference, and also the image if that was its last name. */
function planByDigest(
  images: Images,
  of: {
    readonly image: StoredImage;
    readonly repository?: string;
    readonly ref: string;
    readonly force: boolean;
    readonly users: number;
    readonly usedBy: string;
  },
): Removal {
  const { image, repository, ref } = of;
  if (of.users > 0) {
    throw conflict(`unable to remove repository reference "${ref}" (cannot be forced) - ${of.usedBy} using it`);
  }
  const roots = image.roots.map((root) => {
    return { ...root, repositories: root.repositories.filter((name) => name !== repository) };
  });
  const isNamed =
    image.tags.length > 0 || (repository !== undefined && roots.some((root) => root.repositories.length > 0));
  if (isNamed && repository === undefined && !of.force) {
    throw conflict(`unable to delete ${ref} (must be forced) - the image has tags: ${image.tags.join(", ")}`);
  }
  if (isNamed && repository !== undefined) {
    return { images: new Map(images).set(image.id, { ...image, roots }), untagged: [ref], deleted: undefined };
  }
  return { images: without(images, image.id), untagged: [...image.tags, ref], deleted: image.id };
}

function without(images: Images, id: string): Images {
  const next = new Map(images);
  next.delete(id);
  return next;
}

function conflict(what: string): SwarmError {
  return preconditionError(`conflict: ${what}`);
}
