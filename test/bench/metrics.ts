// Times a scrape of a node with 200 running tasks, using curl. The peer is only a lower bound: `cat` of the underlying
// kernel files, with no parsing or serving.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { childCgroups, processesIn } from "../../native/cgroup/files.ts";
import { detectCgroups } from "../../native/cgroup/cgroup.ts";
import { runProgram } from "../cluster/support/program.ts";
import type { Bench } from "./main.ts";
import type { BenchRow } from "./support/row.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { rounded } from "./support/statistics.ts";
import { inTurns } from "./support/interleave.ts";
import { cpuMs } from "./support/cpu-time.ts";

const CONTAINERS = 200;
const RUNS = 30;
/** The files of cgroup v1 and v2. Only those that exist are read. */
const FILES = `cpu.stat cpuacct.usage cpuacct.stat pids.current io.stat blkio.throttle.io_service_bytes_recursive
  blkio.throttle.io_serviced_recursive memory.stat memory.current memory.max memory.usage_in_bytes memory.limit_in_bytes`;

export const bench: Bench = (signal) =>
  BenchLab.with({ name: "metr", workers: 0, metrics: true }, (lab) => measure(lab, signal), signal);

async function measure(lab: BenchLab, signal: AbortSignal): Promise<readonly BenchRow[]> {
  await lab.timeService({ name: "web", replicas: CONTAINERS }, signal);
  const { cgroupParent, netns } = labNodePaths(lab.lab.name, "m1");
  const curl = ["nsenter", `--net=/run/netns/${netns}`, "curl", "-sf", "--noproxy", "*", "127.0.0.1:9323/metrics"];
  assert.equal((await runProgram(curl)).stdout.match(/^container_last_seen/gm)?.length, CONTAINERS);
  const scrape = (encoding: string): Promise<number> =>
    printedMs([...curl, "-H", `Accept-Encoding: ${encoding}`, "-o", "/dev/null", "-w", "%{stderr}%{time_total}"]);
  const cat = ["bash", "-c", 'TIMEFORMAT=%R; time cat "$@" >/dev/null', "-", ...filesOf(cgroupParent)];
  const rows: BenchRow[] = [];
  for (const encoding of ["identity", "gzip"]) {
    const what = `scrape of ${CONTAINERS} containers, ${encoding}`;
    const beforeMs = cpuMs(lab.pidOf("m1"));
    const rivals = [() => scrape(encoding), () => printedMs(cat)];
    rows.push(await inTurns({ what, peer_name: "cat of the files", runs: RUNS }, rivals));
    const ours = rounded((cpuMs(lab.pidOf("m1")) - beforeMs) / (RUNS + 1));
    rows.push({ what: `${what}: CPU time of the daemon`, unit: "ms", ours, runs: RUNS });
  }
  return rows;
}

/** Runs a program that prints its time in seconds to stderr, and returns milliseconds. */
async function printedMs(words: readonly string[]): Promise<number> {
  const { code, stderr } = await runProgram(words, { env: { LC_ALL: "C" } });
  assert.equal(code, 0, stderr);
  return Number(stderr) * 1000;
}

function filesOf(cgroupParent: string): readonly string[] {
  const { v1, v2 = "" } = detectCgroups();
  const parentOf = (file: string): string => join(v1.get(file.replace(/\..*/, "")) ?? v2, cgroupParent);
  return childCgroups(parentOf("pids"))
    .flatMap((group) => [
      ...FILES.split(/\s+/).map((file) => join(parentOf(file), group, file)),
      `/proc/${processesIn(join(parentOf("pids"), group))[0]}/net/dev`,
    ])
    .filter((path) => existsSync(path));
}
