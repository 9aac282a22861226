// Answers the leader's question which snapshots this node has of a volume.

import type { StreamFrame } from "../../../../proto/gen/streams.ts";
import { HistorySnapshot, NodeVolumeHistory } from "../../../../proto/gen/volume-history.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { SNAPSHOTS_LISTED_MAX } from "../../../../proto/model/volume/time.ts";
import { kindOf } from "../../backends.ts";
import type { LocalVolumes } from "../../local.ts";
import { copyOf } from "../../record.ts";
import type { LockedVolume } from "../../types.ts";
import { idOf } from "../snapshots.ts";
import { dataIn } from "../subvolumes.ts";
import { listHistory } from "./entries.ts";

export async function* answerHistory(
  volumes: Pick<LocalVolumes, "copies" | "sized">,
  name: string,
  signal: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  const sized = await volumes.sized();
  const list = async ({ volume }: LockedVolume): Promise<Partial<NodeVolumeHistory>> => {
    if (volume === undefined || kindOf(volume.record) !== "sized") return {};
    const pool = await sized.pool(volume, signal);
    const readable = (await pool.snapshots())
      .filter(({ kind }) => kind !== "sent" && kind !== "pending")
      .map((each) => ({ ...each, id: idOf(each), path: dataIn(each.dir) }));
    const snapshots = [...readable, ...(await listHistory(pool)).map((each) => ({ ...each, path: "" }))]
      .map(({ createdAtMs, id, kind, path }) => HistorySnapshot.create({ id, kind, createdAtMs, path }))
      .sort((a, b) => a.createdAtMs - b.createdAtMs)
      .slice(-SNAPSHOTS_LISTED_MAX);
    return { snapshots, stack: volume.record.labels[STACK_LABEL] ?? "", lineage: copyOf(volume.record).lineage };
  };
  const found = await volumes.copies.locked(name, list, signal);
  const history = NodeVolumeHistory.create({ ...found, nowMs: Math.floor(sized.deps.clock.now()) });
  yield { frame: { $case: "volumes", value: { volumes: [], history } } };
  yield { frame: { $case: "exit", value: { code: 0 } } };
}
