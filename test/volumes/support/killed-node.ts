// A process that receives or promotes a replica or installs a restore, and kills itself at a given step. Steps are the
// node's renames, the programs that it runs and the first piece of a stream.
// Usage: killed-node.ts pull|promote|install=EPOCH STEP REPLICA_DIR HOME_DIR

import childProcess from "node:child_process";
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { mock } from "node:test";
import { replicateHandler } from "../../../agent/volume/btrfs/jobs.ts";
import { pullReplica } from "../../../agent/volume/btrfs/pull.ts";
import { VolumeTool } from "../../../native/index.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { ReplicateWork } from "../../../proto/gen/volume-jobs.ts";
import { testJobRun } from "./jobs.ts";
import { LINEAGE, NAME, SizedNode } from "./sized.ts";

const [action, step, replicaDir = "", homeDir] = process.argv.slice(2);
const replica = new SizedNode(systemClock, replicaDir);
const home = new SizedNode(systemClock, homeDir);
const [, epoch] = action?.split("=") ?? [];
await Promise.all([replica.restart(), homeDir === replicaDir || home.restart()]);

let stepsLeft = Number(step);
function count(): void {
  if (stepsLeft-- === 0) process.kill(process.pid, "SIGKILL");
}

function counted<Args extends unknown[], Result>(original: (...args: Args) => Result): (...args: Args) => Result {
  return function (this: unknown, ...args) {
    if (String(args).includes(replicaDir)) count();
    return original.apply(this, args);
  };
}

mock.method(fs, "rename", counted(fs.rename));
mock.method(childProcess, "execFile", counted(childProcess.execFile));
mock.method(VolumeTool.prototype, "run", counted(Reflect.get(VolumeTool.prototype, "run")));
syncBuiltinESMExports();

if (action === "promote") await replica.activate(2);
else if (epoch !== undefined) await (await import("./snapshot-restores.ts")).install(replica, { epoch: Number(epoch) });
else {
  const value = ReplicateWork.create({ lineage: LINEAGE, epoch: 1, intervalMs: 10_000 });
  const peer = replicateHandler(await home.volumes.sized());
  const run = testJobRun({ volume: NAME, work: { $case: "replicate", value } }, { peer });
  let pieces = 0;
  const progress = (): void => (pieces++ === 0 ? count() : undefined);
  await pullReplica(await replica.volumes.sized(), { ...run, progress }, value);
}
process.exit(0);
