// Measures the memory of each container's shim, and of an idle worker daemon before and after running containers.
// Resident memory counts shared pages in full, so the shim's proportional share has its own row.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { defined } from "../../proto/base/assert.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";
import { type Memory, memoryOf, pidsOf } from "./support/process-memory.ts";
import type { Bench } from "./main.ts";

const IDLE_MS = 30_000;
const CONTAINERS = 50;
const ON_WORKER = ["--constraint", "node.hostname==w1"];

async function memoryOfBareNode(signal: AbortSignal): Promise<Memory> {
  const program = 'require("node:fs").writeSync(1, "ready"); setTimeout(() => {}, 60_000);';
  const node = spawn(process.execPath, ["-e", program], { stdio: ["ignore", "pipe", "inherit"] });
  try {
    await once(node.stdout, "data", { signal });
    return memoryOf(defined(node.pid, "the PID of Node"));
  } finally {
    node.kill();
  }
}

/** Returns a row for resident memory and one for anonymous memory. */
function compare(
  what: string,
  { ours, peer, peerName }: { readonly ours: Memory; readonly peer: Memory; readonly peerName: string },
): Awaited<ReturnType<Bench>> {
  return (["residentMb", "anonymousMb"] as const).map((field) => {
    const values = { ours: rounded(ours[field]), peer: rounded(peer[field]) };
    const name = field === "residentMb" ? what : `${what}, anonymous`;
    return { what: name, unit: "MB", runs: 1, ...values, peer_name: peerName, ratio: ratioOf(values) };
  });
}

export const bench: Bench = (signal) =>
  BenchLab.with(
    { name: "mem", workers: 1 },
    async (lab) => {
      const daemon = lab.pidOf("w1");
      await systemClock.sleep(IDLE_MS, signal);
      const before = memoryOf(daemon);
      const bare = await memoryOfBareNode(signal);
      await lab.timeService({ name: "many", replicas: CONTAINERS, flags: ON_WORKER }, signal);
      const shims = pidsOf("tsswarm-shim", labNodePaths(lab.lab.name, "w1").stateDir).map(memoryOf);
      if (shims.length !== CONTAINERS) throw new Error(`${CONTAINERS} shims are expected, ${shims.length} are there`);
      await lab.remove("many", signal);
      await systemClock.sleep(IDLE_MS, signal);
      const after = memoryOf(daemon);
      const row = { unit: "MB", runs: 1 };
      const shim = (what: string, values: readonly number[]): typeof row & { what: string; ours: number } => ({
        ...row,
        what,
        ours: rounded(median(values)),
        runs: CONTAINERS,
      });
      return [
        shim(
          "shim of a running container, resident",
          shims.map((each) => each.residentMb),
        ),
        shim(
          "shim of a running container, its share",
          shims.map((each) => each.shareMb),
        ),
        ...compare("daemon of an idle worker", { ours: before, peer: bare, peerName: "bare Node" }),
        ...compare(`daemon of a worker after ${CONTAINERS} containers`, {
          ours: after,
          peer: before,
          peerName: "itself before",
        }),
      ];
    },
    signal,
  );
