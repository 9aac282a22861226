// `npm run sim -- --scale`: simulates a large cluster and one a tenth of its size, and checks that no cost grows faster
// than the cluster. It runs in a worker thread, so that the young generation can be as small as the daemon's.

import { once } from "node:events";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { Worker } from "node:worker_threads";
import { wholeNumber } from "../../support/whole-number.ts";
import type { ScaleJob } from "./scale-worker.ts";

/** Three semi-spaces of --max-semi-space-size=8, as set in deploy/bin/tsswarmd. */
const YOUNG_MB = 24;
/** Above the heap's limit for a million tasks, so that a run that exceeds the limit can report by how much. */
const OLD_MB = 6_144;
const TASKS_PER_NODE = 20;
/** A tenth of the cluster must have room for services with one replica per node, and a full service of each kind. */
const NODES_MIN = 400;
const TASKS_MIN = 3_000;

/** Prints the measurements. Returns true if all limits are met. */
export async function runScale(): Promise<boolean> {
  const { values } = parseArgs({
    options: {
      scale: { type: "boolean" },
      quick: { type: "boolean", default: false },
      nodes: { type: "string" },
      tasks: { type: "string" },
      rounds: { type: "string", default: "2" },
    },
  });
  const nodes = wholeNumber("--nodes", values.nodes ?? (values.quick ? "500" : "5000"), NODES_MIN);
  const tasks = wholeNumber("--tasks", values.tasks ?? String(nodes * TASKS_PER_NODE), TASKS_MIN);
  setFlagsFromString("--expose-gc");
  // The meter subtracts garbage collection from each turn, but V8 does not report incremental marking steps.
  setFlagsFromString("--no-incremental-marking");
  const worker = new Worker(new URL("scale-worker.ts", import.meta.url), {
    workerData: { nodes, tasks, rounds: wholeNumber("--rounds", values.rounds, 1) } satisfies ScaleJob,
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB, maxOldGenerationSizeMb: OLD_MB },
  });
  const [code] = (await once(worker, "exit")) as [number];
  return code === 0;
}
