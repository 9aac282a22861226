// Converts a container's Secrets and Configs to and from Docker's JSON. Docker has no versions, so a reference that a
// client sends back keeps the service's current version. Pure.

import type { ContainerSpec, FileReference } from "../../../proto/gen/specs.ts";
import { FILE_MODE } from "../../../proto/model/secrets/files.ts";
import { isVariable, secretVariables } from "../../../proto/model/secrets/variables.ts";
import type { Fields } from "./fields.ts";
import type { Json } from "./value.ts";

type Word = "Secret" | "Config";

export function referencesJson(references: readonly FileReference[], word: Word): Json {
  return references
    .filter((each) => !isVariable(each))
    .map(({ gid, id, mode = FILE_MODE, name, target, uid }) => ({
      File: { Name: target, UID: uid, GID: gid, Mode: mode },
      [`${word}ID`]: id,
      [`${word}Name`]: name,
    }));
}

/** Variables have a key of their own, because Docker's clients expect a file in each entry of Secrets. */
export function secretEnvJson(container: ContainerSpec): Json {
  return secretVariables(container).map(({ env, id, name }) => ({ Name: env, SecretID: id, SecretName: name }));
}

/** Throws InvalidArgument. */
export function readReferences(container: Fields, word: Word): FileReference[] {
  return container.objects(`${word}s`).map((reference) => {
    if (reference.has("Runtime"))
      throw reference.invalid("Runtime", "credential specs are only for Windows containers, and all nodes run Linux");
    const file = reference.object("File");
    return {
      id: reference.string(`${word}ID`),
      name: reference.string(`${word}Name`),
      version: 0,
      target: file.string("Name"),
      uid: file.string("UID"),
      gid: file.string("GID"),
      mode: file.has("Mode") ? file.integer("Mode", { min: 0, max: 0o7777 }) : undefined,
      env: undefined,
      access: undefined,
    };
  });
}
