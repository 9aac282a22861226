// Formats stats as rows, using the headings and template fields of `docker stats` where they exist.

import { printBytes, printDecimalBytes } from "../../../proto/base/units.ts";
import type { Usage } from "../../../proto/gen/figures.ts";
import type { Columns, Row } from "../format/list.ts";
import { percent } from "../format/percent.ts";
import type { StatsEntry } from "../../client/queries/stats.ts";
import { TRAFFIC_COLUMNS, trafficRow } from "./traffic.ts";

/** The columns after the name, most important first. */
const MAIN_COLUMNS: Columns = [
  ["TASKS", "Tasks"],
  ["CPU %", "CPUPerc"],
  ["MEM USAGE / LIMIT", "MemUsage"],
];
const IO_COLUMNS: Columns = [
  ["CONN/s", "Connections"],
  ["NET I/O per s", "NetIO"],
  ["BLOCK I/O per s", "BlockIO"],
];
export const NODE_COLUMNS: Columns = [...MAIN_COLUMNS, ...IO_COLUMNS, ["DISK %", "DiskPerc"]];

const NONE = "--";

export function serviceColumns(withTraffic: boolean): Columns {
  return [...MAIN_COLUMNS, ...(withTraffic ? TRAFFIC_COLUMNS : []), ...IO_COLUMNS];
}

/** Formats a service or one of its tasks. Connections and requests are not counted per task. */
export function serviceRow({ node, usage }: StatsEntry, withTraffic: boolean): Row {
  return {
    ...usageRow(usage),
    Node: node?.name ?? "",
    ...(node && { Connections: NONE }),
    ...(withTraffic && trafficRow(usage.traffic)),
  };
}

export function nodeRow({ node, usage }: StatsEntry): Row {
  return {
    ...usageRow(usage),
    CPUPerc: percent(usage.cpus / usage.cpusTotal),
    CPUs: rounded(usage.cpusTotal),
    DiskPerc: percent(usage.diskUsedBytes / usage.diskBytes),
    DiskUsage: pair([usage.diskUsedBytes, usage.diskBytes]),
    ID: node?.id ?? "",
  };
}

function usageRow(usage: Usage): Row {
  const [memory, limit] = [Math.round(usage.memoryBytes), Math.round(usage.memoryLimitBytes)];
  return {
    BlockIO: pair([usage.read, usage.written]),
    CPUPerc: percent(usage.cpus),
    Connections: rounded(usage.connections),
    MemPerc: limit === 0 ? NONE : percent(memory / limit),
    MemUsage: `${printBytes(memory)} / ${limit === 0 ? NONE : printBytes(limit)}`,
    Name: usage.name,
    NetIO: pair([usage.received, usage.sent]),
    Tasks: rounded(usage.tasks),
  };
}

function pair(bytes: readonly [number, number]): string {
  return bytes.map((each) => printDecimalBytes(Math.round(each))).join(" / ");
}

function rounded(value: number): string {
  return String(Number(value.toFixed(2)));
}
