// `tsswarm stats`: what containers use, asked once a second. Those that start meanwhile join the table.

import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { printBytes, printDecimalBytes } from "../../../proto/base/units.ts";
import { type Context, writeAll } from "../context.ts";
import { containerPath } from "../engine/query.ts";
import { type Columns, type Row, formatList } from "../format/list.ts";
import { percent } from "../format/percent.ts";
import { FORMAT_HELP } from "../options.ts";
import { CLEAR_SCREEN } from "../screen.ts";
import { detailsOf } from "./details.ts";
import type { Listed } from "./ps.ts";

interface Sample {
  readonly id: string;
  readonly name: string;
  readonly read: string;
  readonly cpu_stats: { readonly cpu_usage: { readonly total_usage: number } };
  readonly memory_stats: {
    readonly usage?: number;
    readonly limit?: number;
    readonly stats?: Readonly<Record<string, number>>;
  };
  readonly networks?: Readonly<Record<string, { readonly rx_bytes: number; readonly tx_bytes: number }>>;
  readonly blkio_stats: {
    readonly io_service_bytes_recursive: readonly { readonly op: string; readonly value: number }[] | null;
  };
  readonly pids_stats: { readonly current?: number };
}

interface StatsFlags {
  readonly all?: boolean;
  readonly format?: string;
  readonly stream: boolean;
  readonly trunc: boolean;
}

const EVERY_MS = 1_000;
const COLUMNS: Columns = [
  ["CONTAINER ID", "ID"],
  ["NAME", "Name"],
  ["CPU %", "CPUPerc"],
  ["MEM USAGE / LIMIT", "MemUsage"],
  ["MEM %", "MemPerc"],
  ["NET I/O", "NetIO"],
  ["BLOCK I/O", "BlockIO"],
  ["PIDS", "PIDs"],
];

export function addStats(command: Command, context: Context): void {
  command
    .argument("[container...]")
    .option("-a, --all", "Show all containers, not only those that run")
    .option("--format <string>", FORMAT_HELP)
    .option("--no-stream", "Print one table and end")
    .option("--no-trunc", "Do not truncate output")
    .action(async (refs: readonly string[], flags: StatsFlags) => {
      for (const ref of refs) await detailsOf(context, ref);
      const clear = flags.stream && context.stdout.isTTY === true ? CLEAR_SCREEN : "";
      let before = await sampled(context, refs, flags);
      do {
        await sleep(EVERY_MS, undefined, { signal: context.signal }).catch(() => context.signal.throwIfAborted());
        const now = await sampled(context, refs, flags);
        const rows: Row[] = [];
        for (const [ref, sample] of now)
          rows.push({ Container: ref, ...rowOf({ sample, before: before.get(ref) ?? sample }, flags) });
        await writeAll(context.stdout, clear + formatList({ rows, columns: COLUMNS, id: "ID" }, flags));
        before = now;
      } while (flags.stream);
    });
}

async function sampled(
  context: Context,
  refs: readonly string[],
  { all }: StatsFlags,
): Promise<ReadonlyMap<string, Sample>> {
  const engine = await context.engine();
  const listed =
    refs.length > 0 ? [] : await engine.call<readonly Listed[]>("GET /containers/json", { query: { all } });
  const samples = new Map<string, Sample>();
  for (const ref of [...refs, ...listed.map(({ Id }) => Id.slice(0, 12))]) {
    try {
      samples.set(
        ref,
        await engine.call(`GET ${containerPath(ref)}/stats`, { query: { stream: 0, "one-shot": true } }),
      );
    } catch (error) {
      if (!isSwarmError(error, "NotFound")) throw error;
    }
  }
  return samples;
}

function rowOf({ sample, before }: Readonly<Record<"sample" | "before", Sample>>, { trunc }: StatsFlags): Row {
  const { usage = 0, limit = 0, stats = {} } = sample.memory_stats;
  // Cached files that the kernel can take back at once do not count.
  const memory = Math.max(0, usage - (stats["total_inactive_file"] ?? stats["inactive_file"] ?? 0));
  const cpuMs = (sample.cpu_stats.cpu_usage.total_usage - before.cpu_stats.cpu_usage.total_usage) / 1_000_000;
  const devices = Object.values(sample.networks ?? {});
  const disks = sample.blkio_stats.io_service_bytes_recursive ?? [];
  const moved = (way: string): string =>
    total(disks.filter(({ op }) => op.toLowerCase() === way).map(({ value }) => value));
  return {
    BlockIO: `${moved("read")} / ${moved("write")}`,
    CPUPerc: percent(cpuMs / (Date.parse(sample.read) - Date.parse(before.read))),
    ID: trunc ? sample.id.slice(0, 12) : sample.id,
    MemPerc: percent(memory / limit),
    MemUsage: `${printBytes(memory)} / ${printBytes(limit)}`,
    Name: sample.name.slice(1),
    NetIO: `${total(devices.map((each) => each.rx_bytes))} / ${total(devices.map((each) => each.tx_bytes))}`,
    PIDs: String(sample.pids_stats.current ?? 0),
  };
}

function total(bytes: readonly number[]): string {
  return printDecimalBytes(bytes.reduce((sum, each) => sum + each, 0));
}
