// Decides which images must stay on this node: those that a service needs, now or for a rollback, and that no registry
// has. While no manager is reachable, every image that no registry has is retained.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { HeldImage, NeededImage } from "../../../proto/gen/blobs.ts";
import { repositoryOfImage, tagOfImage } from "../../../proto/model/image/reference.ts";
import type { StoredImage } from "../store/image-index.ts";
import type { Removal } from "../store/naming.ts";
import type { RegistryCheck } from "./registry-check.ts";

/** Resolves to "unknown" if this node is in a cluster and no manager responds. */
export type ClusterNeeds = (
  images: readonly HeldImage[],
  signal: AbortSignal,
) => Promise<readonly NeededImage[] | "unknown">;

const UNKNOWN = "no manager is reachable to check whether a service needs it";
const NO_REGISTRY = "no registry is known to have it";

export class ServiceImages {
  readonly #needed: ClusterNeeds;

  constructor(needed: ClusterNeeds) {
    this.#needed = needed;
  }

  /** Returns the images that must stay, by ID, each with a message for the user. */
  async irreplaceable(
    images: readonly StoredImage[],
    registries: RegistryCheck,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, string>> {
    const kept = new Map<string, string>();
    let rest = images;
    // Registries can take seconds to respond, and a service may have been created meanwhile. The second round uses
    // their cached responses.
    for (let round = 0; round < 2 && rest.length > 0; round++) {
      const needs = await this.#needed(rest.map(heldImage), signal);
      for (const image of rest) {
        const reason = await reasonToKeep(image, { needs, registries }, signal);
        if (reason !== undefined) kept.set(image.id, keptText(image, reason));
      }
      if (needs === "unknown") break;
      rest = rest.filter(({ id }) => !kept.has(id));
    }
    return kept;
  }

  /** The names under which services need these images. Without a manager, any of their tags may be one. */
  async references(images: readonly StoredImage[], signal: AbortSignal): Promise<readonly string[]> {
    const needs = await this.#needed(images.map(heldImage), signal);
    return needs === "unknown" ? images.flatMap(({ tags }) => tags) : needs.map(({ image }) => image);
  }

  /**
   * Throws FailedPrecondition if the removal deletes an image that must stay, or removes the tag by which a service
   * finds it.
   */
  async checkRemoval(
    image: StoredImage,
    { registries, removal }: { readonly removal: Removal; readonly registries: RegistryCheck },
    signal: AbortSignal,
  ): Promise<void> {
    const all = await this.#needed([heldImage(image)], signal);
    // Removing only a tag can be undone.
    if (all === "unknown" && removal.deleted === undefined) return;
    const isAffected = (need: NeededImage): boolean =>
      removal.deleted !== undefined || (need.digest === "" && removal.untagged.includes(tagOfImage(need.image) ?? ""));
    const needs = all === "unknown" ? all : all.filter(isAffected);
    const reason = await reasonToKeep(image, { needs, registries }, signal);
    if (reason === undefined) return;
    const what =
      removal.deleted === undefined ? `remove repository reference "${removal.untagged[0]}"` : `delete ${title(image)}`;
    throw preconditionError(`conflict: unable to ${what} (must be forced) - ${reason}`);
  }
}

async function reasonToKeep(
  image: StoredImage,
  { needs, registries }: { readonly needs: readonly NeededImage[] | "unknown"; readonly registries: RegistryCheck },
  signal: AbortSignal,
): Promise<string | undefined> {
  if (needs === "unknown")
    return (await isPulled(image, registries, signal)) ? undefined : `${UNKNOWN}, and ${NO_REGISTRY}`;
  const own = needs.filter(({ id }) => id === image.id).sort((a, b) => Number(a.forRollback) - Number(b.forRollback));
  for (const need of own) {
    if (need.service === "") return "the running upgrade needs it";
    if (await canBePulled(image, { need, registries }, signal)) continue;
    return `service ${need.service} needs it${need.forRollback ? " for a rollback" : ""}, and ${NO_REGISTRY}`;
  }
  return undefined;
}

/** Whether a task could pull this image from the registry that its service names. */
async function canBePulled(
  image: StoredImage,
  { need, registries }: { readonly need: NeededImage; readonly registries: RegistryCheck },
  signal: AbortSignal,
): Promise<boolean> {
  const repository = repositoryOfImage(need.image);
  // A locally assigned name is never sent to a registry that has not seen it.
  const root = image.roots.find(({ repositories }) => repositories.includes(repository ?? ""));
  if (repository === undefined || root === undefined) return false;
  if (need.digest === "" && !image.pulledTags.includes(tagOfImage(need.image) ?? "")) return false;
  return registries.has({ repository, digest: need.digest || (root.manifests[0]?.digest ?? "") }, signal);
}

/** Whether all of the image's tags came from a registry, and a registry still has the image. */
async function isPulled(image: StoredImage, registries: RegistryCheck, signal: AbortSignal): Promise<boolean> {
  if (!image.tags.every((tag) => image.pulledTags.includes(tag))) return false;
  for (const root of image.roots) if (await registries.hasRoot(root, signal)) return true;
  return false;
}

export function heldImage({ id, roots, tags }: StoredImage): HeldImage {
  return { id, tags, digests: roots.flatMap(({ manifests }) => manifests.map(({ digest }) => digest)) };
}

export function keptText(image: StoredImage, reason: string): string {
  return `Kept image ${title(image)}: ${reason}`;
}

function title({ id, tags }: StoredImage): string {
  return tags[0] ?? id.slice("sha256:".length, "sha256:".length + 12);
}
