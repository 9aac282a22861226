// Secrets that a container gets as environment variables: which contents qualify, and the value that they give.

import type { ContainerSpec, FileReference } from "../../gen/specs.ts";

/** Together, these stay well below the 2 MiB that Linux allows for a program's arguments and environment. */
export const SECRET_VARIABLES_MAX = 64;
const VALUE_KIB_MAX = 16;

export type SecretVariable = FileReference & { readonly env: string };

export function isVariable(reference: FileReference): reference is SecretVariable {
  return reference.env !== undefined;
}

export function secretVariables({ secrets }: ContainerSpec): readonly SecretVariable[] {
  return secrets.filter(isVariable);
}

/** Drops what `echo` and editors add: a byte order mark and trailing line breaks. */
export function variableValue(data: Uint8Array): string {
  return new TextDecoder().decode(data).replace(/(?<![\r\n])[\r\n]+$/, "");
}

/** Why the content cannot be a variable's value, without quoting it. */
export function valueProblem(data: Uint8Array): string | undefined {
  if (data.length > VALUE_KIB_MAX * 1_024) return `it is larger than ${VALUE_KIB_MAX} KiB: mount it as a file`;
  if (data.includes(0) || !Buffer.from(Buffer.from(data).toString()).equals(data))
    return "it has a NUL byte or is not UTF-8: save it as UTF-8 text, or mount it as a file";
  return variableValue(data) === "" ? "it has only line breaks: give it a value" : undefined;
}
