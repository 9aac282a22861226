// Lays out a status on about one screen. What has a problem comes first, and the rest of a long table is counted. Pure.

import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { count, plural, shortList } from "../../../proto/base/text.ts";
import { ago, printDecimalBytes } from "../../../proto/base/units.ts";
import { subjectsText } from "../../client/describe/operation.ts";
import { table } from "../../client/describe/table.ts";
import type { Problem } from "../../client/queries/status/problem.ts";
import type { NodeRoom, Rates, VolumeStatus, Workload } from "../../client/queries/status/rows.ts";
import type { ClusterStatus } from "../../client/queries/status/status.ts";

interface ScreenOptions {
  /** The selected stack. */
  readonly name: string | undefined;
  readonly nowMs: number;
  readonly isFolded: boolean;
}

interface Section<Row> {
  readonly header: readonly string[];
  readonly rows: readonly Row[];
  readonly cells: (row: Row) => readonly string[];
  readonly max: number;
  /** Rows with a higher rank are shown first if some must be left out. */
  readonly rank?: (row: Row) => number;
  /** Describes the rows that are left out. */
  readonly rest?: (rows: readonly Row[]) => string;
}

const MAX = { problems: 6, stacks: 8, services: 4, operations: 3, volumes: 4, nodes: 5, names: 5 } as const;
const TRAFFIC = ["TASKS", "REQ/S", "ERRORS", "URL"];

export function statusScreen(status: ClusterStatus, { isFolded, name, nowMs }: ScreenOptions): string {
  const { nodes, operations, problems, services, stacks, volumes } = status;
  const section = <Row>(each: Section<Row>): string => sectionText(isFolded ? each : { ...each, max: Infinity });
  const affected = new Set(problems.flatMap((each) => each.services ?? []));
  const troubled = new Set([
    ...problems.flatMap((each) => each.stacks ?? []),
    ...services.flatMap((each) => (affected.has(each.name) ? each.stack : [])),
  ]);
  const hasProblem = (type: string, row: { readonly name: string }): boolean =>
    problems.some(({ object, subject }) => object.type === type && (object.ref === row.name || subject === row.name));
  const workload = ({ tasks, traffic, urls }: Workload): readonly string[] => [
    `${tasks.running}/${tasks.desired}`,
    ...trafficCells(traffic),
    isFolded ? shortList(urls, 1) : urls.join(", "),
  ];
  const withProblems = (number: number): string => (number === 0 ? "" : `, ${number} with problems`);
  return [
    verdict(status, { isFolded, name }),
    section({
      header: ["STACK", "RELEASE", "DEPLOYED", ...TRAFFIC],
      rows: stacks,
      cells: (row) => [
        row.name,
        String(row.release?.number ?? "-"),
        row.isDeploying ? "in progress" : row.release === undefined ? "-" : ago(row.release.createdAtMs, nowMs),
        ...workload(row),
      ],
      max: MAX.stacks,
      rank: (row) => (troubled.has(row.name) ? Infinity : row.isDeploying ? Number.MAX_VALUE : requestsOf(row)),
      rest: (rows) => withProblems(rows.filter((row) => troubled.has(row.name)).length),
    }),
    section({
      header: ["SERVICE", ...TRAFFIC],
      rows: services.filter(({ stack }) => stack === (name ?? "")),
      cells: (row) => [row.name, ...(row.isJob ? ["job", "-", "-"] : workload(row))],
      max: name === undefined ? MAX.services : MAX.stacks + MAX.services,
      rank: (row) => (affected.has(row.name) ? Infinity : requestsOf(row)),
      rest: (rows) => withProblems(rows.filter((row) => affected.has(row.name)).length),
    }),
    section({
      header: ["OPERATION", "OF", "STARTED", "PROGRESS"],
      rows: operations,
      cells: (row) => [
        row.id,
        subjectsText(row),
        ago(row.startedAtMs, nowMs),
        row.waiting === "" ? row.summary : `${row.summary}, waiting for ${row.waiting}`,
      ],
      max: MAX.operations,
    }),
    section({
      header: ["VOLUME", "NODE", "PROTECTION", "LAST BACKUP"],
      rows: volumes,
      cells: (row) => [row.name, shortList(row.nodes, 2), row.protection, backupText(row, nowMs)],
      max: MAX.volumes,
      rank: (row) => (hasProblem("volume", row) ? 2 : Number(row.backedUpAtMs === 0)),
      rest: (rows) => `, ${rows.filter(({ backedUpAtMs }) => backedUpAtMs === 0).length} without a backup`,
    }) + conversionLines(volumes, isFolded),
    section({
      header: ["NODE", "STATE", "CPU", "MEMORY", "DISK"],
      rows: nodes,
      cells: (row) => [row.name, row.state, ...roomCells(row)],
      max: MAX.nodes,
      rank: (row) => (row.usage === undefined ? 3 : hasProblem("node", row) ? 2 : fullness(row)),
      rest: (rows) => `: ${tally(rows.map(({ state }) => state))}`,
    }),
  ]
    .filter((text) => text !== "")
    .join("\n");
}

function verdict(
  { health, problems, unknown }: ClusterStatus,
  { isFolded, name }: Omit<ScreenOptions, "nowMs">,
): string {
  const { length } = problems.filter(({ severity }) => severity !== "notice");
  const titles = {
    ok:
      name === undefined
        ? "Everything is all right."
        : `Stack ${name} is all right. For the others: tsswarm status --all`,
    unknown: "No problem was found, but not everything could be checked.",
    attention: `${count(length, "problem")} ${plural(length, "needs", "need")} attention.`,
  };
  const shown = isFolded ? problems.slice(0, MAX.problems) : problems;
  const rest = problems.slice(shown.length).map(({ kind }) => kind.toLowerCase());
  const lines = [
    titles[health],
    ...shown.flatMap(problemLines),
    ...(rest.length === 0 ? [] : [`  and ${rest.length} more: ${tally(rest)} (--no-trunc shows all)`]),
    ...[...Map.groupBy(unknown, ({ reason }) => reason)].map(([reason, all]) => {
      const names = all.map(({ what }) => what);
      return `  Unknown: ${shortList(names, isFolded ? MAX.names : Infinity)}: ${reason}`;
    }),
  ];
  return lines.map((line) => `${sanitizeLine(line)}\n`).join("");
}

/** Having no snapshots is a choice, so it is no problem and takes one line. */
function conversionLines(volumes: readonly VolumeStatus[], isFolded: boolean): string {
  const commands = volumes.flatMap(({ convertCommand }) => convertCommand ?? []);
  const more = isFolded && commands.length > 1 ? ` (1 of ${commands.length} plain volumes)` : "";
  return commands
    .slice(0, isFolded ? 1 : Infinity)
    .map((command) => `To keep snapshots${more}: ${sanitizeLine(command)}\n`)
    .join("");
}

function problemLines({ command, kind, reason, subject }: Problem): readonly string[] {
  return [`  ${[kind, subject, reason].filter((text) => text !== "").join(": ")}`, `    $ ${command}`];
}

function sectionText<Row>({ cells, header, max, rank = () => 0, rest, rows }: Section<Row>): string {
  if (rows.length === 0) return "";
  // The count would take the line of the one row that it replaces.
  if (rows.length <= max + 1) return table([header, ...rows.map(cells)]);
  const ranked = rows.toSorted((a, b) => Number(rank(b) > rank(a)) - Number(rank(b) < rank(a)));
  const others = ranked.slice(max);
  return `${table([header, ...ranked.slice(0, max).map(cells)])}and ${others.length} more${rest?.(others) ?? ""}\n`;
}

/** "44 ready, 1 drained" */
function tally(words: readonly string[]): string {
  return [...Map.groupBy(words, (word) => word)].map(([word, { length }]) => `${length} ${word}`).join(", ");
}

function requestsOf({ traffic }: Workload): number {
  return typeof traffic === "object" ? traffic.requests : -1;
}

function trafficCells(traffic: Rates): readonly string[] {
  if (typeof traffic !== "object") return [traffic ?? "-", traffic ?? "-"];
  const { errors, requests } = traffic;
  if (requests + errors === 0) return ["0", "-"];
  const share = Math.min(1, errors / requests);
  return [
    requests.toFixed(requests < 1 ? 2 : requests < 100 ? 1 : 0),
    share > 0 && share < 0.01 ? "<1%" : percent(share),
  ];
}

function backupText({ backedUpAtMs, backup }: VolumeStatus, nowMs: number): string {
  if (backedUpAtMs === 0) return "never";
  return `${ago(backedUpAtMs, nowMs)}${backup === "ok" || backup === "not tested" ? "" : ` (${backup})`}`;
}

function roomCells({ state, usage }: NodeRoom): readonly string[] {
  if (usage === undefined) return Array.from({ length: 3 }, () => (state === "down" ? "-" : "unknown"));
  const { cpus, diskBytes, memoryBytes } = usage;
  return [
    `${percent(cpus.used / cpus.total)} of ${cpus.total}`,
    ...[memoryBytes, diskBytes].map(({ total, used }) => `${percent(used / total)} of ${printDecimalBytes(total)}`),
  ];
}

function fullness({ usage }: NodeRoom): number {
  return Math.max(0, ...Object.values(usage ?? {}).map(({ total, used }) => used / total || 0));
}

function percent(share: number): string {
  return `${Math.round((share || 0) * 100)}%`;
}
