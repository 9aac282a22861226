// Checks the shape and size of an action that a page sent.

import { invalid } from "../../../../proto/base/errors.ts";
import { printBytes } from "../../../../proto/base/units.ts";
import { HIDDEN } from "../../../../proto/model/users/hidden.ts";
import { type Action, STACK_FILE_BYTES_MAX, type ServiceChange, type Variable } from "../../api/actions.ts";
import { splitVariable } from "../../../../proto/model/service/spec-diff.ts";
import { LIMIT_SETTERS } from "./update.ts";

type Fields = Readonly<Record<string, unknown>>;

const NAME_BYTES_MAX = 1_024;
const VALUE_BYTES_MAX = 128 * 1_024;
const VARIABLES_MAX = 1_000;

/** Throws InvalidArgument. */
export function parseAction(json: string): Action {
  const fields = fieldsOf(parseJson(json));
  const { kind } = fields;
  if (kind === "drain" || kind === "activate") return { kind, node: text(fields["node"], "node") };
  if (kind !== "deploy") return { ...changeOf(fields), service: text(fields["service"], "service") };
  return {
    kind,
    stack: text(fields["stack"], "stack name"),
    file: text(fields["file"], "stack file", STACK_FILE_BYTES_MAX),
    variables: text(fields["variables"], "list of variables", VALUE_BYTES_MAX),
    prune: fields["prune"] === true,
  };
}

function changeOf(fields: Fields): ServiceChange {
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

function text(value: unknown, what: string, bytesMax = NAME_BYTES_MAX): string {
  if (typeof value !== "string") throw malformed();
  if (Buffer.byteLength(value) > bytesMax) throw invalid(`the ${what} is larger than ${printBytes(bytesMax)}`);
  if (value.includes("\0")) throw invalid(`the ${what} contains a zero byte: remove it`);
  return value;
}

function list(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw malformed();
  if (value.length > VARIABLES_MAX) throw invalid(`change at most ${VARIABLES_MAX} variables at a time`);
  return value;
}

function fieldsOf(value: unknown): Fields {
  if (typeof value !== "object" || value === null) throw malformed();
  return value as Fields;
}

function parseJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    // The parser's message may quote a password.
    throw malformed();
  }
}

function malformed(): Error {
  return invalid("invalid action: reload the page");
}

export function variablesIn(text: string): readonly Variable[] {
  return text.split(/\r?\n/).flatMap((line, index) => {
    if (/^\s*(#|$)/.test(line)) return [];
    if (!/^[a-z_]\w*=/i.test(line)) throw invalid(`invalid variable on line ${index + 1}: it must be NAME=VALUE`);
    return [splitVariable(line)];
  });
}
