// The replication of a group of volumes between two nodes in one process.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { copyHandler, replicateHandler } from "../../../agent/volume/btrfs/jobs.ts";
import { type Member, pullSet } from "../../../agent/volume/btrfs/sets/round.ts";
import { LeaseGrantor } from "../../../agent/volume/lease/grantor.ts";
import type { LocalVolumes } from "../../../agent/volume/local.ts";
import type { Writer } from "../../../agent/volume/rsync/freeze.ts";
import type { JobHandler } from "../../../agent/volume/types.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { ActivateWork, CopyWork, ReplicateWork } from "../../../proto/gen/volume-jobs.ts";
import { type TestJobOptions, type TestJobRun, testJobRun } from "./jobs.ts";
import { LINEAGE, signal } from "./sized.ts";

interface Node {
  readonly volumes: LocalVolumes;
}

export function activate({ volumes }: Node, name: string, work: Partial<ActivateWork>): Promise<void> {
  return volumes.copies.activate(name, ActivateWork.create({ lineage: LINEAGE, ...work }), signal);
}

export async function createHomes(home: Node, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await home.volumes.create({ name, driver: "", labels: {}, options: { size: "128M" } }, signal);
    await activate(home, name, { epoch: 1 });
  }
}

export async function replicatorOf(node: Node, containers: () => readonly Writer[] = () => []): Promise<JobHandler> {
  return replicateHandler(await node.volumes.sized(), new LeaseGrantor(systemClock), containers);
}

export function memberOf(
  volume: string,
  options: Partial<ReplicateWork & TestJobOptions>,
): Member & { readonly run: TestJobRun } {
  const work = ReplicateWork.create({ lineage: LINEAGE, epoch: 1, intervalMs: 10_000, ...options });
  return { work, run: testJobRun({ volume, work: { $case: "replicate", value: work } }, options) };
}

/** One round. Returns the sizes of the streams. */
export async function pullRound(standby: Node, members: readonly ReturnType<typeof memberOf>[]): Promise<number[]> {
  try {
    return [...(await pullSet(await standby.volumes.sized(), members, signal))];
  } finally {
    await Promise.all(members.map(({ run }) => run.peerEnded()));
  }
}

/** One pass of a move, into the staged copy with the volume's name. */
export async function movePass(nodes: Record<"home" | "standby", Node>, volume: string, final: boolean): Promise<void> {
  const value = CopyWork.create({ stagedId: volume, epoch: 1, sized: true, final });
  const peer = copyHandler(await nodes.home.volumes.sized());
  const run = testJobRun({ volume, work: { $case: "copy", value } }, { peer });
  await copyHandler(await nodes.standby.volumes.sized()).run(run);
  await run.peerEnded();
}

/** The file "n" of the snapshot that a promotion would use. */
export async function receivedText({ volumes }: Node, name: string): Promise<string> {
  const snapshots = await (await (await volumes.sized()).pool(volumes.copies.find(name), signal)).snapshots();
  return readFileSync(join(snapshots.findLast(({ kind }) => kind === "received")?.dir ?? "", "data/n"), "utf8");
}
