// Shared definitions for secrets and configs ("files"): their kinds, size limits and paths in the container.

import { type SwarmError, preconditionError } from "../../base/errors.ts";
import { cleanPath } from "../../base/path.ts";
import { FileKind } from "../../gen/files.ts";
import type { ContainerSpec, FileReference } from "../../gen/specs.ts";

export type FileKindName = "secret" | "config";

export const FILE_KIND_NAMES: readonly FileKindName[] = ["secret", "config"];
export const FILE_KINDS: Readonly<Record<FileKindName, FileKind>> = {
  secret: FileKind.SECRET,
  config: FileKind.CONFIG,
};
export const FILE_BYTES_MAX: Readonly<Record<FileKindName, number>> = { secret: 512_000, config: 1_024_000 };
export const FILE_MODE = 0o444;

export function versionId({ id, version }: Pick<FileReference, "id" | "version">): string {
  return `${id}.${version}`;
}

/** For a save that would undo another user's. */
export function changedMeanwhile(noun: FileKindName, name: string): SwarmError {
  return preconditionError(`${noun} ${name} was changed after you opened it: copy your changes, and open it again`);
}

export function fileReferences({ secrets, configs }: ContainerSpec): readonly FileReference[] {
  return configs.length === 0 ? secrets : [...secrets, ...configs];
}

/** "db (version 2) -> /run/secrets/db", plus owner and mode if they are not the defaults. */
export function describeFileReferences(container: ContainerSpec, noun: FileKindName): readonly string[] {
  return container[`${noun}s`].map((reference) => {
    const { access, gid, mode = FILE_MODE, name, uid, version } = reference;
    const owner = `${Number(uid)}:${Number(gid)}`;
    const plain = owner === "0:0" && mode === FILE_MODE ? "" : ` (${owner}, 0${mode.toString(8)})`;
    const privateOwner = `${access?.setsUid === true ? uid : "user"}:${access?.setsGid === true ? gid : "group"}`;
    const rights = access?.privateMode ? ` (${privateOwner}, 0${access.privateMode.toString(8)})` : plain;
    return `${name}${version === 0 ? "" : ` (version ${version})`} -> ${targetPath(noun, reference)}${rights}`;
  });
}

/** The normalized absolute path in the container, or "$NAME" for a variable. */
export function targetPath(noun: FileKindName, { env, name, target }: FileReference): string {
  if (env !== undefined) return `$${env}`;
  return cleanPath(`${noun === "secret" && !target.startsWith("/") ? "/run/secrets" : ""}/${target || name}`);
}
