// Checks a change of a service that a page sent.

import { invalid } from "../../../../../proto/base/errors.ts";
import { HIDDEN } from "../../../../../proto/model/users/hidden.ts";
import type { ServiceChange, Variable } from "../../../api/actions.ts";
import { type Fields, VALUE_BYTES_MAX, fieldsOf, list, malformed, text } from "../fields.ts";
import { LIMIT_SETTERS } from "./update.ts";

export function changeOf(fields: Fields): ServiceChange {
  const { kind, revision } = fields;
  switch (kind) {
    case "scale":
      return { kind, replicas: text(fields["replicas"], "number of replicas") };
    case "image":
      return { kind, image: text(fields["image"], "image"), canary: text(fields["canary"], "number of canary tasks") };
    case "env":
      return { kind, set: list(fields["set"]).map(variableOf), remove: list(fields["remove"]).map(nameOf) };
    case "limits": {
      const given = fieldsOf(fields["limits"]);
      const names = Object.keys(LIMIT_SETTERS).filter((name) => given[name] !== undefined);
      return { kind, limits: Object.fromEntries(names.map((name) => [name, text(given[name], name)])) };
    }
    case "rollback":
      if (typeof revision !== "number" || !Number.isSafeInteger(revision) || revision < 0) throw malformed();
      return { kind, revision };
    case "restart":
    case "run":
    case "promote":
    case "pause":
    case "resume":
      return { kind };
    default:
      throw malformed();
  }
}

function variableOf(pair: unknown): Variable {
  const [first, second] = list(pair);
  const name = nameOf(first);
  if (name === "") throw invalid("a variable has no name: enter one, or remove the variable");
  const value = text(second, `value of ${name}`, VALUE_BYTES_MAX);
  if (value.includes(HIDDEN)) throw invalid(`invalid value of ${name}: ${HIDDEN} is a placeholder; enter the value`);
  return [name, value];
}

function nameOf(value: unknown): string {
  const name = text(value, "variable name");
  if (name.includes("=")) throw invalid(`invalid variable name "${name}": it cannot contain =`);
  return name;
}
