// Deploys a stack again from its stored files, without the directory and the shell that it was deployed from.

import { decodeLeniently } from "../../../../proto/base/text-file.ts";
import type { StoredSource } from "../../../../proto/gen/stack-versions.ts";
import type { StackText } from "./load.ts";
import type { StackOptions } from "./prepare.ts";

export function textsOf({ files }: StoredSource): readonly StackText[] {
  return files.map(({ data, name }) => ({ name, text: decodeLeniently(data) }));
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
