// Project files: a file or directory beside a Compose file, stored as an untagged image that belongs to one stack. They
// may hold secrets, so they never come from a registry and serve only as that stack's files.

import type { Mount } from "../../gen/specs.ts";

/** The repository of every such image. Its domain is reserved, so no registry can have it. */
export const FILES_REPOSITORY = "tsswarm.invalid/project-files";
/** The image label that names the stack. */
export const FILES_STACK_LABEL = "tsswarm.project-files.stack";
/** The name of the file or directory in the image. */
export const FILES_ENTRY = "files";
/** Stands for files that a plan has not uploaded. */
export const PLANNED_DIGEST: string = `sha256:${"0".repeat(64)}`;

export const FILES_BYTES_MAX: number = 10 * 2 ** 30;
export const FILES_ENTRIES_MAX = 500_000;
export const STACK_LENGTH_MAX = 255;

/** The stack whose files an image holds. Undefined for any other image. */
export function filesStackOf(image: {
  readonly config: { readonly Labels?: Readonly<Record<string, string>> | null | undefined };
}): string | undefined {
  return image.config.Labels?.[FILES_STACK_LABEL]?.slice(0, STACK_LENGTH_MAX);
}

export function isPrivateCopy({ image, readOnly }: Mount): boolean {
  return image?.files?.privateCopy === true && !readOnly;
}
