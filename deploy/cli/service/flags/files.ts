// `--secret` and `--config` of a service: NAME, or source=NAME,target=PATH,uid=N,gid=N,mode=0440.
// A secret can also be source=NAME,env=VARIABLE.

import { parseCsvFields } from "../../../../proto/base/csv.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import { FileReference } from "../../../../proto/gen/specs.ts";
import { matchRef } from "../../../../proto/model/ref.ts";
import { type FileKindName, targetPath } from "../../../../proto/model/secrets/files.ts";
import type { ListFlag } from "./types.ts";

export function fileFlag(noun: FileKindName): ListFlag<FileReference> {
  return {
    name: noun,
    type: noun,
    help: `Specify ${noun}s to expose to the service${noun === "secret" ? " (source=NAME,env=VARIABLE for a variable)" : ""}`,
    one: `a ${noun}`,
    removedBy: noun === "secret" ? "its name, ID or variable" : "its name or ID",
    parse: (text) => [parseFileReference(text)],
    get: (spec) => spec.task.container[`${noun}s`],
    set: (spec, items) => CONTAINER.set(spec, { [`${noun}s`]: items }),
    // Files with the same target are kept, and the managers reject them.
    key: (reference) => reference.env ?? `${reference.name.toLowerCase()}:${targetPath(noun, reference)}`,
    select: selectReferences,
  };
}

/** A full ID beats a name, which beats an ID prefix, then a variable. Throws InvalidArgument if it is ambiguous. */
function selectReferences(references: readonly FileReference[], ref: string): readonly FileReference[] {
  const found = matchRef(ref, references, { nameIs: ({ name }) => name.toLowerCase() === ref.toLowerCase() });
  const names = new Set(found.map(({ name }) => name));
  if (names.size > 1) throw invalid(`${ref} is ambiguous (${[...names].join(", ")}): use a name or a longer ID`);
  return found.length > 0 ? found : references.filter(({ env }) => env === ref);
}

/** Throws InvalidArgument. */
export function parseFileReference(text: string): FileReference {
  const fields = /[=,]/.test(text) ? parseCsvFields(text) : [{ key: "source", value: text }];
  let reference = FileReference.create();
  for (const { key, value } of fields) {
    if (value === undefined) throw invalid(`invalid field '${key}' must be a key=value pair`);
    reference = { ...reference, ...partOf({ key, value }) };
  }
  if (reference.name === "") throw invalid("source is required");
  return reference;
}

function partOf({ key, value }: { readonly key: string; readonly value: string }): Partial<FileReference> {
  if (key === "source" || key === "src") return { name: value };
  if (key === "target" || key === "uid" || key === "gid" || key === "env") return { [key]: value };
  if (key === "mode") return { mode: modeOf(value) };
  throw invalid(`invalid field '${key}': valid fields are source, target, uid, gid and mode, or env for a secret`);
}

/** Octal with a leading 0, otherwise decimal, as in Docker. */
function modeOf(text: string): number {
  const mode = /^(0o?[0-7]*|[1-9]\d*)$/.test(text) ? Number(text.replace(/^0o?/, "0o0")) : Infinity;
  if (mode > 0o7777) throw invalid(`invalid mode specified: "${text}": it must be permission bits, such as 0440`);
  return mode;
}
