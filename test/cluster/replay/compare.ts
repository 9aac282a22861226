// Compares a live response with a recorded one: status, headers, JSON fields and types, and output lines. Extra fields
// are allowed because clients ignore them.

import { demultiplex } from "../../support/servers/api-client.ts";
import { type Exchange, jsonValues, recordedAnswer } from "./recordings.ts";
import type { LiveAnswer } from "./wire.ts";

/** Transport headers, which are not part of the API. */
const FRAMING = new Set(["date", "content-length", "transfer-encoding"]);
/** Fields whose values must be the same as well. */
const BY_VALUE = /^\[\]\.(StatusCode|ExitCode|Type|Action|scope|Swarm\.(LocalNodeState|ControlAvailable))$/;

/** Lists the differences, omitting those that `isWanted` accepts. */
export function differences(
  exchange: Exchange,
  answer: LiveAnswer,
  isWanted: (difference: string) => boolean,
): readonly string[] {
  const unwanted = (found: readonly string[]): readonly string[] => [...new Set(found)].filter((one) => !isWanted(one));
  const ours = answer.bytes();
  if (exchange.status === 0) return [];
  if (answer.status !== exchange.status)
    return unwanted([`status ${answer.status}, not ${exchange.status}: ${ours.toString().slice(0, 200).trim()}`]);
  const { bytes, headers } = recordedAnswer(exchange);
  return unwanted([
    ...(exchange.aborted === true || answer.isWhole() ? [] : ["the answer does not end"]),
    ...headerDifferences(headers, answer.headers),
    ...bodyDifferences({ recorded: bytes, ours }),
  ]);
}

function headerDifferences(recorded: Readonly<Record<string, string>>, ours: LiveAnswer["headers"]): readonly string[] {
  return Object.entries(recorded)
    .filter(([name, value]) => (name === "content-type" ? ours[name] !== value : !FRAMING.has(name) && !(name in ours)))
    .map(([name, value]) => `header ${name}: ${String(ours[name])}, not ${value}`);
}

function bodyDifferences({ ours, recorded }: { readonly recorded: Buffer; readonly ours: Buffer }): readonly string[] {
  const values = jsonValues(recorded.toString());
  if (values.length > 0) return shapeDifferences({ recorded: values, ours: jsonValues(ours.toString()) }, "");
  if (recorded.toString().startsWith("<binary"))
    return ours.toString("latin1", 257, 262) === "ustar" ? [] : ["it is no tar archive"];
  const lines = outputLines(ours);
  return outputLines(recorded)
    .filter((line) => !lines.includes(line))
    .map((line) => `no line ${JSON.stringify(line)}`);
}

/** Returns the complete lines with their stream, without IDs and numbers. */
function outputLines(bytes: Buffer): readonly string[] {
  const isFramed = bytes[0] === 1 || bytes[0] === 2;
  const streams = isFramed ? demultiplex(bytes) : { terminal: bytes.toString().replaceAll("^@", "") };
  return Object.entries(streams).flatMap(([name, text]) =>
    text
      .split("\n")
      .slice(0, -1)
      .map((line) => `${name} ${line.replace(/\w{25}|\d/g, "0")}`),
  );
}

function shapeDifferences(
  { ours, recorded }: { readonly recorded: unknown; readonly ours: unknown },
  path: string,
): readonly string[] {
  // Go writes null for an empty list or map, and for any value that is not set.
  if (recorded === null && ours !== undefined) return [];
  if (typeOf(ours) !== typeOf(recorded)) return [`${path}: ${typeOf(ours)}, not ${typeOf(recorded)}`];
  if (Array.isArray(recorded)) return recorded.flatMap((item) => nearest(item, ours as unknown[], `${path}[]`));
  if (typeof recorded === "object" && recorded !== null)
    return Object.entries(recorded).flatMap(([key, value]) =>
      shapeDifferences({ recorded: value, ours: Reflect.get(ours as object, key) }, `${path}.${key}`),
    );
  return BY_VALUE.test(path) && ours !== recorded
    ? [`${path}: ${JSON.stringify(ours)}, not ${JSON.stringify(recorded)}`]
    : [];
}

/** Lists are unordered, so each recorded item is compared with the most similar live one. */
function nearest(recorded: unknown, items: readonly unknown[], path: string): readonly string[] {
  const weight = (found: readonly string[]): number =>
    found.length + (found.some((one) => one.startsWith("[].Type:")) ? 100 : 0);
  const [least] = items.map((ours) => shapeDifferences({ recorded, ours }, path)).sort((a, b) => weight(a) - weight(b));
  return least ?? [`${path}: no item`];
}

function typeOf(value: unknown): string {
  if (value === undefined) return "absent";
  if (typeof value === "string" && /^\d{4}-\d\d-\d\dT[\d:.]+Z$/.test(value)) return "time";
  return value === null ? "null" : Array.isArray(value) ? "list" : typeof value;
}
