// Compares the time and peak memory of `stack config` with Docker's, for files just under the size limits.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { DOCKER_CLI } from "../docker/support/dockerd.ts";
import type { Bench } from "./main.ts";
import type { BenchRow } from "./support/row.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";

const RUNS = 3;
const POLL_MS = 10;
const WEB = "services:\n  web:\n    image: x\n";

function repeat(count: number, text: (name: string) => string): string {
  return Array.from({ length: count }, (_, index) => text(index.toString(36))).join("");
}

const VARIABLES = repeat(130, (name) => `      V${name}: v${name}\n`);
const FILES = {
  "1,990 services with 130 variables": `services:\n${repeat(1_990, (name) => `  s${name}:\n    image: x\n    environment:\n${VARIABLES}`)}`,
  "a list of 420,000 items": `${WEB}x-list:\n${repeat(420_000, (name) => `- v${name}\n`)}`,
};

type Cost = Readonly<Record<"ms" | "MB", number>>;

export const bench: Bench = async (signal) => {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-bench-stack-size-"));
  const rows: BenchRow[] = [];
  try {
    for (const [name, text] of Object.entries(FILES)) {
      writeFileSync(join(dir, "stack.yml"), text);
      const rounds: (readonly [Cost, Cost])[] = [];
      while (rounds.length < RUNS)
        rounds.push([await cost([join(BIN_DIR, "tsswarm"), dir], signal), await cost([DOCKER_CLI, dir], signal)]);
      for (const unit of ["ms", "MB"] as const) {
        const of = (side: 0 | 1): number => rounded(median(rounds.map((round) => round[side][unit])));
        const values = { ours: of(0), peer: of(1) };
        const what = `${name}, ${unit === "ms" ? "time" : "peak memory"}`;
        rows.push({ what, unit, ...values, peer_name: "docker", ratio: ratioOf(values), runs: RUNS });
      }
    }
    return rows;
  } finally {
    rmSync(dir, { recursive: true });
  }
};

async function cost([program, cwd]: readonly [string, string], signal: AbortSignal): Promise<Cost> {
  const env = { ...process.env, DOCKER_HOST: `unix://${join(cwd, "none")}` };
  const startedMs = systemClock.monotonicMs();
  const child = spawn(program, ["stack", "config", "-c", "stack.yml"], {
    cwd,
    env,
    signal,
    stdio: ["ignore", "ignore", "inherit"],
  });
  let peakKib = 0;
  // The status can be read until Node reaps the process, but has no peak once it has exited.
  const poll = setInterval(() => {
    peakKib = Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${child.pid}/status`, "utf8"))?.[1] ?? peakKib);
  }, POLL_MS);
  const [code] = (await once(child, "exit").finally(() => clearInterval(poll))) as [number | null];
  if (code !== 0) throw new Error(`${program} stack config ended with ${code ?? "a signal"}`);
  return { ms: systemClock.monotonicMs() - startedMs, MB: (peakKib * 1_024) / 1e6 };
}
