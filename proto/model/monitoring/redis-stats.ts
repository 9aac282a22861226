// Encodes stats as Redis records. Each node has a series with one record per minute. Nodes also list themselves hourly
// in a shared series, so that removed nodes can still be found.

import { type Figures, type FiguresOpen, Usage } from "../../gen/figures.ts";
import type { RedisRecord, StoredRedisRecord, Series } from "../redis/sink.ts";
import { OTHER_SERVICES } from "./stats.ts";

/** Its records have the fields `id` and `name`. */
export const NODE_LIST: Series = { topic: "figures", part: "nodes" };
export const LISTING_INTERVAL_MS = 3_600_000;

const SERVICE = "service:";
/** The order of the numbers in a field. Append new ones at the end. */
const NUMBERS = [
  "tasks",
  "cpus",
  "memoryBytes",
  "memoryLimitBytes",
  "received",
  "sent",
  "read",
  "written",
  "connections",
  "cpusTotal",
  "diskUsedBytes",
  "diskBytes",
] as const;
const decoder = new TextDecoder();

export function minuteSeries(nodeId: string): Series {
  return { topic: "figures", part: nodeId };
}

/** The series of hourly averages, for hours with no missing minute. */
export function hourSeries(nodeId: string): Series {
  return { topic: "figures", part: `hours:${nodeId}` };
}

export function statsRecord({ atMs, node = Usage.create(), services }: Figures): RedisRecord {
  const fields = Object.fromEntries(services.map((usage) => [SERVICE + usage.name, printUsage(usage)]));
  return { atMs, fields: { node: printUsage(node), ...fields } };
}

export function statsFromRecord({ atMs, fields }: StoredRedisRecord, wanted: FiguresOpen): Figures {
  const isWanted = (name: string): boolean =>
    wanted.services.length === 0 || name === OTHER_SERVICES || wanted.services.includes(name);
  const services = Object.keys(fields)
    .filter((key) => wanted.withServices && key.startsWith(SERVICE) && isWanted(key.slice(SERVICE.length)))
    .map((key) => parseUsage(key.slice(SERVICE.length), fields[key]));
  return { atMs, count: 1, node: parseUsage("", fields["node"]), services, tasks: [] };
}

export function nodeFromListing({ fields }: StoredRedisRecord): { readonly id: string; readonly name: string } {
  return { id: decoder.decode(fields["id"]), name: decoder.decode(fields["name"]) };
}

/** Omits trailing zeros. */
function printUsage(usage: Usage): string {
  return NUMBERS.map((field) => Number(usage[field].toPrecision(6)))
    .join(" ")
    .replace(/( 0)+$/, "");
}

function parseUsage(name: string, text: Uint8Array | undefined): Usage {
  const numbers = decoder.decode(text).split(" ", NUMBERS.length);
  const usage = { ...Usage.create({ name }) };
  for (const [at, field] of NUMBERS.entries()) usage[field] = Number(numbers[at]) || 0;
  return usage;
}
