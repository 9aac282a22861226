// Parses the values of --secret, --cache-from, --cache-to and --output. They are KEY=VALUE lists, and most have a short
// form.

import { parseCsvFields } from "../../../proto/base/csv.ts";
import { invalid } from "../../../proto/base/errors.ts";
import type { TypedOption } from "../../../proto/gen/buildkit.ts";
import type { Context } from "../context.ts";
import { readBounded } from "../../client/small-files.ts";
import { splitCommas } from "../../../proto/model/image/build-job.ts";

export type Output =
  | {
      readonly kind: "image";
      readonly tags: readonly string[];
      readonly pushes: boolean;
      readonly isForDeploy?: boolean;
    }
  /** Builds with the same ID can start from each other's images. */
  | { readonly kind: "preview"; readonly planId: string }
  /** An archive without a path is written to stdout. */
  | { readonly kind: "folder" | "archive"; readonly path: string }
  | { readonly kind: "cache" | "check" };

export const IMAGE: Output = { kind: "image", tags: [], pushes: false };
/** The cluster removes such an image once no release needs it. */
export const DEPLOY_IMAGE: Output = { ...IMAGE, isForDeploy: true };

/** Errors mention only keys, because a value may be a secret typed in the wrong place. */
function attributesOf(
  text: string,
  { flag, keys }: { readonly flag: string; readonly keys?: readonly string[] },
): Record<string, string> {
  const pairs = parseCsvFields(text).map(({ key, value }) => {
    if (value === undefined) throw invalid(`invalid ${flag}: each of its fields must be a key=value pair`);
    if (keys?.includes(key) === false)
      throw invalid(`unexpected key '${key}' in ${flag}: must be one of ${keys.join(", ")}`);
    return [key, value] as const;
  });
  return Object.fromEntries(pairs);
}

/** Returns the secret's ID and content. A bare ID names an environment variable if one is set, and otherwise a file. */
export function readSecret(text: string, shell: Context["env"]): readonly [string, Uint8Array] {
  const keys = ["id", "src", "source", "env", "type"];
  const { id = "", source, src = source, env, type } = attributesOf(text, { flag: "--secret", keys });
  if (id === "") throw invalid("--secret needs an id: use id=NAME,src=PATH or id=NAME,env=VARIABLE");
  if (![undefined, "file", "env"].includes(type)) throw invalid(`secret ${id}: its type must be file or env`);
  const name = env ?? src ?? id;
  const value = Object.hasOwn(shell, name) ? shell[name] : undefined;
  const isVariable = env !== undefined || type === "env" || ((src ?? type) === undefined && value !== undefined);
  // As in Docker, an unset variable is an empty secret, because CI provides no secrets when it builds forks.
  return [id, isVariable ? Buffer.from(value ?? "") : readBounded(name)];
}

export function cacheOptions(given: readonly string[] | undefined, flag: string): readonly TypedOption[] {
  return (given ?? []).flatMap((text): readonly TypedOption[] => {
    if (!text.includes("=")) return splitCommas([text]).map((ref) => ({ type: "registry", attributes: { ref } }));
    const { type, ...attributes } = attributesOf(text, { flag });
    if (type === undefined) throw invalid(`${flag} needs a type: use type=registry,ref=NAME`);
    return [{ type, attributes }];
  });
}

export function outputOf([text, ...more]: readonly string[] = []): Output {
  if (text === undefined) return IMAGE;
  if (more.length > 0)
    throw invalid("--output can be given once: run the build again for each output (cached steps are reused)");
  const keys = ["type", "dest", "name", "push", "rewrite-timestamp"];
  const short: Record<string, string> = { type: text === "-" ? "tar" : "local", dest: text };
  const {
    type = "",
    dest = "",
    name = "",
    push,
  } = /(?:^|,)type=/.test(text) ? attributesOf(text, { flag: "--output", keys }) : short;
  if (type === "cacheonly") return { kind: "cache" };
  if (type === "tar") return { kind: "archive", path: dest === "-" ? "" : dest };
  if (type === "local") {
    if (dest === "" || dest === "-") throw invalid("--output type=local needs a directory: add dest=PATH");
    return { kind: "folder", path: dest };
  }
  if (!["image", "docker", "registry"].includes(type) || dest !== "")
    throw invalid(
      `--output ${text} is not supported: use local, tar, image, registry or cacheonly, or \`tsswarm save\` to write an image to a file`,
    );
  return { kind: "image", tags: splitCommas([name]), pushes: type === "registry" || push === "true" };
}
