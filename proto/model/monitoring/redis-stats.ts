// Encodes stats as Redis records. Each node has a series with one record per minute. Nodes also list themselves hourly
// in a shared series, so that removed nodes can still be found.

import { type Figures, type FiguresOpen, Usage } from "../../gen/figures.ts";
import type { RedisRecord, StoredRedisRecord, Series } from "../redis/sink.ts";
import { LATENCY_BOUNDS_MS } from "../routes/latency.ts";
import { OTHER_SERVICES } from "./stats.ts";
import { hasTraffic } from "./traffic.ts";

/** Its records have the fields `id` and `name`. */
export const NODE_LIST: Series = { topic: "figures", part: "nodes" };
export const LISTING_INTERVAL_MS = 3_600_000;

const SERVICE = "service:";
/** The order of the numbers in a field. Requests, errors and the latency buckets follow, then any new ones. */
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
const TRAFFIC_NUMBERS = 2 + LATENCY_BOUNDS_MS.length + 1;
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
  const { errors = 0, latencies = [], requests = 0 } = usage.traffic ?? {};
  return [...NUMBERS.map((field) => usage[field]), requests, errors, ...latencies]
    .map((number) => Number(number.toPrecision(6)))
    .join(" ")
    .replace(/( 0)+$/, "");
}

function parseUsage(name: string, text: Uint8Array | undefined): Usage {
  const numbers = decoder
    .decode(text)
    .split(" ", NUMBERS.length + TRAFFIC_NUMBERS)
    .map((word) => Number(word) || 0);
  const usage = { ...Usage.create({ name }) };
  for (const [at, field] of NUMBERS.entries()) usage[field] = numbers[at] ?? 0;
  const [requests = 0, errors = 0, ...latencies] = numbers.slice(NUMBERS.length);
  const traffic = { requests, errors, latencies };
  return hasTraffic(traffic) ? { ...usage, traffic } : usage;
}
