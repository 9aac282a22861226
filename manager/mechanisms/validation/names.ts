// Validates object names by Docker's rule, and labels by tsswarm's limits.

import { type Field, checkMap, invalidField, fieldError } from "./fields.ts";

export const NAME_MAX = 63;

const NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9_.-]*[a-zA-Z0-9])?$/;

/** Requires up to 63 letters, digits, `-`, `_` and `.`, beginning and ending with a letter or digit. */
export function checkName(field: Field<string>): void {
  if (field.value === "") throw fieldError(field.path, `${field.path} is missing: a name must be provided`);
  if (field.value.length > NAME_MAX) throw invalidField(field, `a name must be ${NAME_MAX} characters or fewer`);
  if (!NAME.test(field.value))
    throw invalidField(
      field,
      "a name may contain only letters, digits, '-', '_' and '.', and must begin and end with a letter or digit",
    );
}

/** Allows 256 labels, with keys of up to 256 characters and values of up to 4,096. */
export function checkLabels(field: Field<Readonly<Record<string, string>>>): void {
  checkMap(field, { max: 256, valueMax: 4_096 });
}

/** For the labels of a spec whose total size is limited. As in Docker, a key may be empty. */
export function checkSpecLabels(field: Field<Readonly<Record<string, string>>>): void {
  checkMap(field, { max: 256, valueMax: 65_536, allowsEmptyKey: true });
}
