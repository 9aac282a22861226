// Deploys a stack again from its stored files, without the directory and the shell that it was deployed from.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { decodeLeniently } from "../../../../proto/base/text-file.ts";
import type { StoredSource } from "../../../../proto/gen/stack-versions.ts";
import { isNeedsUp } from "../../../docker/compose/needs-up.ts";
import { type StackText, readProject } from "./load.ts";
import type { StackOptions } from "./prepare.ts";

export function textsOf({ files }: StoredSource): readonly StackText[] {
  // An edit is stored as UTF-8, and keeps that encoding's byte order mark.
  const markOf = (data: Uint8Array): string =>
    Buffer.from(data.subarray(0, 3)).toString() === "\uFEFF" ? "\uFEFF" : "";
  return files.map(({ data, name }) => ({ name, text: markOf(data) + decodeLeniently(data) }));
}

/**
 * Whether the stored files need the rules of `up`. `stack deploy` of 0.4.0 read some files with Compose's rules, and
 * they must keep that meaning.
 */
export function isForUp(source: StoredSource, variables: StackOptions["variables"]): boolean {
  if (source.up) return true;
  // Without their values, the files cannot be read as they were, and the deploy asks for them.
  if (source.variables.some(({ isSet, name }) => isSet && variables?.[name] === undefined)) return false;
  try {
    readProject({ basedOn: source, texts: textsOf(source), profiles: source.profiles, variables });
    return false;
  } catch (error) {
    // The deploy reports any other error, unless an edit has corrected it.
    if (!isSwarmError(error)) throw error;
    return isNeedsUp(error);
  }
}

/** Part of a request for `deployStack`. It lacks `allow` and `prune`, which need the consent of whoever deploys. */
export function redeployOf(
  source: StoredSource,
): Pick<StackOptions, "basedOn" | "ignore" | "profiles" | "resolveImage" | "texts" | "up"> {
  const resolveImage = (["changed", "never"] as const).find((each) => each === source.resolveImage);
  const { ignore, profiles, up } = source;
  return { basedOn: source, texts: textsOf(source), ignore, profiles, up, resolveImage };
}

/** What becomes of each local input. One that is not kept fails the deploy until it is removed from the text. */
export function localInputNotes({
  localInputs,
}: StoredSource): readonly { readonly isKept: boolean; readonly text: string }[] {
  return localInputs.map(({ key, kind }) => {
    if (kind === "secret" || kind === "config")
      return { isKept: true, text: `${kind} ${key} keeps its current content` };
    if (kind === "build") return { isKept: true, text: `service ${key} keeps its current image, and is not built` };
    if (kind === "bind") return { isKept: false, text: `service ${key} mounts a local path` };
    return { isKept: false, text: `${kind === "env_file" ? `an env file of service ${key}` : key} needs a local file` };
  });
}
