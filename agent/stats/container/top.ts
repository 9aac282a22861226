// Lists a container's processes. The default `ps -ef` table is built from /proc. Other options run the host's ps, as
// Docker does.

import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { uptime } from "node:os";
import { promisify } from "node:util";
import { deviceNumbers } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, invalid, preconditionError } from "../../../proto/base/errors.ts";
import type { EngineContainer } from "../../engine/types.ts";
import { TICK_MS, procFile } from "./proc.ts";

const PS_BOUNDS = { timeout: 30_000, maxBuffer: 64 * 1024 * 1024 };
const TERMINALS_MAJOR = 136;

export interface ProcessTable {
  readonly titles: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** PIDs and user names are the host's. */
export async function processTable(
  container: EngineContainer,
  { clock, psArgs }: { readonly clock: Clock; readonly psArgs: string },
  signal: AbortSignal,
): Promise<ProcessTable> {
  const pids = container
    .running()
    ?.processes()
    .toSorted((one, other) => one - other);
  if (pids === undefined) throw preconditionError(`container ${container.id} is not running`);
  container.publish("top");
  if (!["", "-ef"].includes(psArgs.trim())) return tableOf(await ps(psArgs, signal), new Set(pids));
  const users = await userNames();
  const rows: (readonly string[])[] = [];
  for (const pid of pids) {
    signal.throwIfAborted();
    const row = await rowOf(pid, { users, nowMs: clock.now() });
    if (row !== undefined) rows.push(row);
  }
  return { titles: ["UID", "PID", "PPID", "C", "STIME", "TTY", "TIME", "CMD"], rows };
}

async function rowOf(
  pid: number,
  { nowMs, users }: { readonly users: ReadonlyMap<string, string>; readonly nowMs: number },
): Promise<readonly string[] | undefined> {
  const [stat, status, words] = await Promise.all([
    procFile(pid, "stat"),
    procFile(pid, "status"),
    procFile(pid, "cmdline"),
  ]);
  const [, name, rest] = /\((.*)\) (.*)/s.exec(stat) ?? [];
  const uid = /^Uid:\s+\d+\s+(\d+)/m.exec(status)?.[1];
  if (rest === undefined || uid === undefined) return undefined;
  /** Fields are numbered as in proc_pid_stat(5). */
  const field = (number: number): number => Number(rest.split(" ")[number - 3]);
  const usedMs = (field(14) + field(15)) * TICK_MS;
  const ageMs = Math.max(TICK_MS, uptime() * 1000 - field(22) * TICK_MS);
  const terminal = deviceNumbers(BigInt(field(7)));
  const usedS = Math.floor(usedMs / 1000);
  return [
    users.get(uid) ?? uid,
    String(pid),
    String(field(4)),
    String(Math.min(99, Math.floor((100 * usedMs) / ageMs))),
    startText(new Date(nowMs - ageMs), nowMs),
    terminal.major === TERMINALS_MAJOR ? `pts/${terminal.minor}` : "?",
    [usedS / 3600, (usedS / 60) % 60, usedS % 60].map((part) => String(Math.floor(part)).padStart(2, "0")).join(":"),
    // Replace control characters, so that a process cannot send escape sequences to the viewer's terminal.
    (words.replaceAll(/[\0\n]/g, " ").trim() || `[${name}]`).replaceAll(/\p{Cc}/gu, "?"),
  ];
}

/** Formats as "10:01" for today, "Nov22" for this year, and otherwise as the year. */
function startText(start: Date, nowMs: number): string {
  const now = new Date(nowMs);
  if (start.toDateString() === now.toDateString()) return start.toTimeString().slice(0, 5);
  return start.getFullYear() === now.getFullYear()
    ? start.toDateString().slice(4, 10).replace(" ", "")
    : String(start.getFullYear());
}

async function userNames(): Promise<ReadonlyMap<string, string>> {
  // Without the file, users are shown by ID.
  const lines = (await readFile("/etc/passwd", "utf8").catch(() => "")).split("\n").map((line) => line.split(":"));
  return new Map(lines.reverse().map(([name = "", , uid = ""]) => [uid, name]));
}

async function ps(args: string, signal: AbortSignal): Promise<string> {
  try {
    // -A lists all processes, whatever the other options select.
    return (await promisify(execFile)("ps", [...args.trim().split(/\s+/), "-A"], { ...PS_BOUNDS, signal })).stdout;
  } catch (error) {
    signal.throwIfAborted();
    const { code, stderr = "" } = error as { readonly code?: unknown; readonly stderr?: string };
    if (code === "ENOENT")
      throw preconditionError("top options require ps on the host: install procps, or omit the options");
    throw new SwarmError("InvalidArgument", `ps: ${(stderr || errorText(error)).split("\n", 1)[0]}`, { cause: error });
  }
}

/**
 * Selects the rows of these processes and of their threads, whose PID is "-". The last column takes the rest of the
 * line.
 */
export function tableOf(output: string, pids: ReadonlySet<number>): ProcessTable {
  const [titles = [], ...lines] = output
    .trim()
    .split("\n")
    .map((line) => line.trim().split(/[ \t]+/));
  const column = titles.indexOf("PID");
  if (column < 0) throw invalid("Couldn't find PID field in ps output; add pid to the columns");
  let isOurs = false;
  const ours = lines.filter((cells) => (isOurs = cells[column] === "-" ? isOurs : pids.has(Number(cells[column]))));
  return {
    titles,
    rows: ours.map((cells) => [...cells.slice(0, titles.length - 1), cells.slice(titles.length - 1).join(" ")]),
  };
}
