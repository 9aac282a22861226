// Lists the fields of each message in the .proto files, using the names of the generated code.

import { readFileSync, readdirSync } from "node:fs";

const DIR = new URL("../../proto/", import.meta.url);

export interface ProtoField {
  /** For example "Task.networks". */
  readonly title: string;
  /** The path from the message: the field name, followed by "?" if it is optional. A oneof case has two steps. */
  readonly steps: readonly string[];
  readonly type: string;
}

/** Returns the fields by message name. */
export function protoFields(): ReadonlyMap<string, readonly ProtoField[]> {
  const files = readdirSync(DIR).filter((name) => name.endsWith(".proto") && name !== "buildkit.proto");
  const messages = new Map<string, ProtoField[]>();
  for (const file of files) readMessages(readFileSync(new URL(file, DIR), "utf8"), messages);
  return messages;
}

function readMessages(text: string, messages: Map<string, ProtoField[]>): void {
  /** The declarations whose braces are still open. */
  const open: { readonly kind: string; readonly name: string }[] = [];
  for (const line of text.split("\n").map((each) => each.replace(/\/\/.*/, "").trim())) {
    const [, kind = "block", name = ""] = /^(message|enum|oneof|service|rpc)?\s*(\w*).*\{/.exec(line) ?? [];
    if (line.endsWith("{")) open.push({ kind, name });
    else if (line.endsWith("}") && !line.includes("{")) open.pop();
    const field = /^(optional |repeated )?([\w.]+|map<\w+, *[\w.]+>) (\w+) = \d+/.exec(line);
    const message = open.findLast((each) => each.kind === "message");
    if (line.startsWith("message ")) messages.set(name, []);
    if (field === null || message === undefined || open.at(-1)?.kind === "enum") continue;
    const [, label = "", type = "", snake = ""] = field;
    const own = camel(snake) + (label === "optional " ? "?" : "");
    const union = open.at(-1)?.kind === "oneof" ? [camel(open.at(-1)?.name ?? "")] : [];
    messages.get(message.name)?.push({ title: `${message.name}.${camel(snake)}`, steps: [...union, own], type });
  }
}

function camel(snake: string): string {
  return snake.replace(/_(\w)/g, (_, letter: string) => letter.toUpperCase());
}
