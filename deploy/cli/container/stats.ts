// `tsswarm stats`: polls containers' resource usage once a second. Newly started containers are added to the table.

import type { Command } from "commander";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { NS_PER_MS, printBytes, printDecimalBytes } from "../../../proto/base/units.ts";
import type { ContainerStats } from "../../docker/json/responses.ts";
import { type Context, printable, writeAll } from "../context.ts";
import { type Columns, type Row, formatList } from "../format/list.ts";
import { percent } from "../format/percent.ts";
import { FORMAT_HELP } from "../options.ts";
import { CLEAR_SCREEN } from "../screen.ts";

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
    .option("-a, --all", "Show all containers, including stopped ones")
    .option("--format <string>", FORMAT_HELP)
    .option("--no-stream", "Print one result and exit")
    .option("--no-trunc", "Do not truncate output")
    .action(async (refs: readonly string[], flags: StatsFlags) => {
      for (const ref of refs) await (await context.containers()).inspect(ref);
      const clear = flags.stream && context.stdout.isTTY === true ? CLEAR_SCREEN : "";
      let before = await sampled(context, refs, flags);
      do {
        await context.clock.sleep(EVERY_MS, context.signal);
        const now = await sampled(context, refs, flags);
        const rows: Row[] = [];
        for (const [ref, sample] of now)
          rows.push({ Container: ref, ...rowOf({ sample, before: before.get(ref) ?? sample }, flags) });
        const text = formatList({ rows, columns: COLUMNS, id: "ID" }, flags);
        await writeAll(context.stdout, clear + printable(context, text, flags.format));
        before = now;
      } while (flags.stream);
    });
}

async function sampled(
  context: Context,
  refs: readonly string[],
  { all }: StatsFlags,
): Promise<ReadonlyMap<string, ContainerStats>> {
  const containers = await context.containers();
  const listed = refs.length > 0 ? [] : await containers.list({ all });
  const samples = new Map<string, ContainerStats>();
  for (const ref of [...refs, ...listed.map(({ Id }) => Id.slice(0, 12))]) {
    try {
      samples.set(ref, await containers.stats(ref));
    } catch (error) {
      if (!isSwarmError(error, "NotFound")) throw error;
    }
  }
  return samples;
}

function rowOf({ sample, before }: Readonly<Record<"sample" | "before", ContainerStats>>, { trunc }: StatsFlags): Row {
  const { usage = 0, limit = 0, stats = {} } = sample.memory_stats;
  // Inactive page cache is not counted, because the kernel can reclaim it immediately.
  const memory = Math.max(0, usage - (stats["total_inactive_file"] ?? stats["inactive_file"] ?? 0));
  const cpuMs = (sample.cpu_stats.cpu_usage.total_usage - before.cpu_stats.cpu_usage.total_usage) / NS_PER_MS;
  const devices = Object.values(sample.networks ?? {});
  const disks = sample.blkio_stats.io_service_bytes_recursive ?? [];
  const moved = (direction: string): string =>
    total(disks.filter(({ op }) => op.toLowerCase() === direction).map(({ value }) => value));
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
