// Checks a change of a service that a page sent.

import { invalid } from "../../../../../proto/base/errors.ts";
import { AUTOSCALE_KEYS } from "../../../../../proto/fields/autoscale.ts";
import { HIDDEN } from "../../../../../proto/model/users/hidden.ts";
import type { PairEdits, ServiceChange, TextFields, Variable } from "../../../api/actions.ts";
import { type Fields, VALUE_BYTES_MAX, fieldsOf, list, malformed, text } from "../fields.ts";
import { LIMIT_SETTERS } from "./update.ts";

export function changeOf(fields: Fields): ServiceChange {
  const { kind, revision } = fields;
  switch (kind) {
    case "scale":
      return {
        kind,
        replicas: text(fields["replicas"], "number of replicas"),
        endsAutoscaling: fields["endsAutoscaling"] === true,
      };
    case "autoscale":
      return { kind, fields: textsOf(fields["fields"], Object.keys(AUTOSCALE_KEYS)) };
    case "route":
      return {
        kind,
        route: text(fields["route"], "route"),
        fields: textsOf(fields["fields"], ["host", "path", "port", "tls"]),
        drop: list(fields["drop"]).map((key) => text(key, "option")),
        add: text(fields["add"], "list of options", VALUE_BYTES_MAX),
      };
    case "remove-route":
      return { kind, route: text(fields["route"], "route") };
    case "image":
      return { kind, image: text(fields["image"], "image"), canary: text(fields["canary"], "number of canary tasks") };
    case "env":
      return { kind, ...pairsOf(fields, "variable") };
    case "limits":
      return { kind, limits: textsOf(fields["limits"], Object.keys(LIMIT_SETTERS)) };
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

function textsOf(value: unknown, keys: readonly string[]): TextFields {
  const given = fieldsOf(value);
  const present = keys.filter((key) => given[key] !== undefined);
  return Object.fromEntries(present.map((key) => [key, text(given[key], key, VALUE_BYTES_MAX)]));
}

export function pairsOf({ remove, set }: Fields, noun: string): PairEdits {
  return { set: list(set).map((pair) => pairOf(pair, noun)), remove: list(remove).map((name) => nameOf(name, noun)) };
}

function pairOf(pair: unknown, noun: string): Variable {
  const [first, second] = list(pair);
  const name = nameOf(first, noun);
  if (name === "") throw invalid(`a ${noun} has no name: enter one, or remove the ${noun}`);
  const value = text(second, `value of ${name}`, VALUE_BYTES_MAX);
  if (value.includes(HIDDEN)) throw invalid(`invalid value of ${name}: ${HIDDEN} is a placeholder; enter the value`);
  return [name, value];
}

function nameOf(value: unknown, noun: string): string {
  const name = text(value, `${noun} name`);
  if (name.includes("=")) throw invalid(`invalid ${noun} name "${name}": it cannot contain =`);
  return name;
}
