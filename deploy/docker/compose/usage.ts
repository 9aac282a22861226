// Records what a project takes from its host, and holds pasted files to what they took when they were last deployed.

import type { LocalInput } from "../../../proto/gen/stack-versions.ts";
import { errorAt } from "./location.ts";
import type { ReadContext } from "./read-context.ts";

type InputKind = "secret" | "config" | "build" | "env_file" | "file";

export function noteInput({ used }: ReadContext, kind: InputKind, key: string, isExecutable = false): void {
  used.inputs.set(`${kind} ${key}`, { kind, key, isExecutable });
}

/** The input as the earlier deploy of these pasted files had it. */
export function earlierInput({ files }: ReadContext, kind: InputKind, key: string): LocalInput | undefined {
  return files.basedOn?.localInputs.find((each) => each.kind === kind && each.key === key);
}

/** A pasted file has no shell, so only a variable that its earlier deploy also lacked may be unset. */
export function mustBeGiven({ files }: ReadContext, name: string): boolean {
  return files.isPasted === true && files.basedOn?.variables.find((each) => each.name === name)?.isSet !== false;
}

/** Throws InvalidArgument if a variable that had a value would fall back to its default. */
export function checkNoVariableLost({ files, used }: ReadContext): void {
  const lost = files.basedOn?.variables.filter(({ isSet, name }) => isSet && used.variables.get(name)?.isSet === false);
  const names = lost?.map(({ name }) => name) ?? [];
  if (names[0] === undefined) return;
  throw errorAt(
    used.variables.get(names[0])?.at,
    `this file was deployed with ${names.join(", ")} set, and the stack does not store that: add them to the variables`,
  );
}
