// Validates the argument list of a container's command, a health check or an exec.

import { type Field, checkList, checkText, invalidField } from "./fields.ts";

const ARGS_MAX = 1_024;
const ARG_LENGTH_MAX = 65_536;

export function checkArguments(field: Field<readonly string[]>): void {
  checkList(field, ARGS_MAX, (argument) => checkText(argument, ARG_LENGTH_MAX));
}

/** For a list that begins with the executable. */
export function checkCommand(field: Field<readonly string[]>): void {
  checkArguments(field);
  if (field.value[0] === "")
    throw invalidField({ path: `${field.path}[0]`, value: "" }, "the first argument must not be empty");
}
