// Which images a deployer may use. A tag on a node records the stacks that it belongs to. Anything else must come from
// a registry that serves it to the deployer.

import { type SwarmError, errorText, unlessInvalid } from "../../base/errors.ts";
import type { InventoryTag } from "../../gen/blobs.ts";
import type { PinnedImage } from "../../gen/local.ts";
import type { Platform, RegistryLogin } from "../../gen/specs.ts";
import { type ImageReference, familiarRepository, parseImageReference } from "../image/reference.ts";
import { type Grant, isGranted } from "./grants.ts";
import { denied, ownsStack } from "./permissions.ts";
import type { NormalizedUser } from "./user.ts";

/** The owner of a tag that an admin loaded. No stack can have this name. */
export const EVERY_STACK = "*";

/** The builds that a deployer may run at once, unless their limits specify a number. */
export const DEFAULT_BUILDS = 4;

/** A tag on a node. */
export interface OwnedTag {
  readonly tag: string;
  /** Empty if the tag was pulled, or if an admin built or tagged it. */
  readonly stacks: readonly string[];
  /** False if a registry resolved the tag. */
  readonly isLocal: boolean;
}

/** How a repository is accessed for a deployer. */
export interface RegistryRights {
  /** An admin has named it in a grant, so it may be at a local address and get the host's client certificate. */
  readonly isTrusted: boolean;
  /** Stored credentials, best first. */
  readonly logins: readonly RegistryLogin[];
  /** Whether root's credentials on the node are tried last. */
  readonly usesHostLogins: boolean;
}

/** The part of a deployer's rights that depends on the cluster's current state. */
export interface ImageRights {
  readonly user: NormalizedUser;
  registry(reference: ImageReference): RegistryRights;
  /** Whether a grant names the registry or one of its repositories. */
  mayReach(registry: string): boolean;
  /** The images that the user's services pin under a tag, most recently updated first. */
  pinnedAs(tag: string): readonly PinnedImage[];
  /** Returns the stacks that a tag belongs to once the user has written it. Throws PermissionDenied. */
  claim(tag: string, current: OwnedTag | undefined): readonly string[];
}

export interface ServedImageQuery {
  /** A name with a tag, a digest or both. */
  readonly image: string;
  /** The credentials that the user sent for its registry. */
  readonly logins: readonly RegistryLogin[];
  /** The platforms on which it will be used. */
  readonly targets: readonly (Platform & { readonly variant: string })[];
  /** The architectures whose layers are verified too. Defaults to all of `targets`. */
  readonly architectures?: readonly string[];
  /** The digest of an image in the same repository that the user already runs. Its layers need no verification. */
  readonly deployed?: string | undefined;
}

/** An image that a registry has served to the user. */
export interface ServedImage {
  readonly digest: string;
  readonly platforms: readonly Platform[];
}

/** Throws PermissionDenied unless the image's registry serves it to the user. */
export type VerifyImage = (rights: ImageRights, query: ServedImageQuery, signal: AbortSignal) => Promise<ServedImage>;

/** Grants name a repository in its short form, without a tag. An image ID stands for itself. */
export function imageGrant(image: string, kind: "image" | "build" = "image"): Grant {
  const reference = image.startsWith("sha256:") ? undefined : unlessInvalid(() => parseImageReference(image));
  return { kind, value: reference === undefined ? image : familiarRepository(reference) };
}

export function isOwnTag(user: NormalizedUser, { stacks }: Pick<OwnedTag, "stacks">): boolean {
  return stacks.some((stack) => ownsStack(user, stack));
}

/** Whether the user may run, inspect and build on the image that has this tag. */
export function mayUseTag(user: NormalizedUser, owned: Pick<OwnedTag, "tag" | "stacks">): boolean {
  return owned.stacks.includes(EVERY_STACK) || isOwnTag(user, owned) || isGranted(user, imageGrant(owned.tag));
}

/** Where managers disagree about a tag, the latest assignment counts. */
export function latestFirst(
  { tag: a }: { readonly tag: InventoryTag },
  { tag: b }: { readonly tag: InventoryTag },
): number {
  return (b.taggedAtMs ?? b.createdAtMs) - (a.taggedAtMs ?? a.createdAtMs) || a.digest.localeCompare(b.digest);
}

/** Owns a user's build cache and untagged builds. A user who loses a stack also loses those. */
export function buildScopeOf({ id, spec }: NormalizedUser): string {
  return [id, ...spec.stacks.toSorted()].join(" ");
}

/** The denial for an image that is neither the user's nor served to them. `cause` is the registry's error. */
export function imageDenied(user: NormalizedUser, image: string, cause?: unknown): SwarmError {
  const { value } = imageGrant(image);
  const why = "an admin did not load it, and it was not built for the user's stacks";
  const fix = `an admin can add it with \`tsswarm user update --allow-add image=${value} ${user.spec.name}\``;
  const text = `may not use image ${image} without the grant image=${value}: ${why}`;
  if (cause === undefined) return denied(user, `${text}; ${fix}`);
  const login = `login=${parseImageReference(image).domain.toLowerCase()}`;
  const hint = `A private image needs your own credentials (--with-registry-auth for a service), or the grant ${login} for the cluster's`;
  return denied(user, `${text}; ${fix}. Its registry did not provide it: ${errorText(cause)}. ${hint}`);
}
