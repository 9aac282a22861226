// Serves a volume to the node that copies or replicates it, if this node's copy is the one that the job names.

import type { Duplex } from "node:stream";
import { assert } from "../../../proto/base/assert.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import { kindOf } from "../backends.ts";
import { packList } from "../carried-list.ts";
import { checkSendable } from "../copy-rules.ts";
import { type VolumeRecord, copyOf } from "../record.ts";
import { spaceOf } from "./image.ts";
import type { SendRequest } from "./sender.ts";
import type { SetGathering } from "./sets/gathering.ts";
import type { SizedVolumes } from "./sized-volumes.ts";
import { Wire } from "./wire.ts";

/** How long a move may take between its two passes before a full volume drops their common snapshot. */
const MOVE_GAP_MS = 300_000;

interface Server {
  readonly sized: SizedVolumes;
  readonly sets?: SetGathering;
}

export async function serve({ sets, sized }: Server, job: VolumeJob, pipe: Duplex, signal: AbortSignal): Promise<void> {
  const { nodeId: peer, volume: name, work } = job;
  assert(work?.$case === "copy" || work?.$case === "replicate", "the job is a transfer");
  const { clock, copies } = sized.deps;
  const { epoch } = work.value;
  const replicate = work.$case === "replicate" ? work.value : undefined;
  const isFinal = work.$case === "copy" && work.value.final;
  const wanted = { epoch, lineage: replicate?.lineage };
  if (isFinal) {
    checkSource(copies.find(name).record, wanted);
    await copies.seal(name, epoch, signal);
  }
  const open = async () => {
    const volume = copies.find(name);
    checkSource(volume.record, wanted);
    await sized.open(volume, signal);
    if (replicate !== undefined) await sized.markReplicated(volume);
    return { volume, pool: await sized.pool(volume, signal), sender: await sized.sender(volume, signal) };
  };
  const { pool, sender, volume } = await copies.locked(name, open, signal);
  const send = async (until: AbortSignal): Promise<void> => {
    const { labels, options } = volume.record;
    const wire = new Wire(pipe, clock);
    if (replicate !== undefined) wire.onRoom = (bytes) => pool.replicaRoom.note(peer, bytes);
    const { usedBytes } = await spaceOf(volume.path);
    const isReplicated = await sized.isReplicated(volume);
    await wire.send({ labels, options, lineage: copyOf(volume.record).lineage, usedBytes, isReplicated }, until);
    const intervalMs = replicate?.intervalMs ?? MOVE_GAP_MS;
    const joinSet: SendRequest["joinSet"] =
      sets && ((request, source) => sets.join({ peer, group: replicate?.group ?? [], request, source }, until));
    const request = { name, peer, epoch, isFinal, intervalMs, joinSet, packList: () => packList(volume) };
    await sender.send(wire, request, until);
  };
  await pool
    .use(send, AbortSignal.any([signal, sender.signal]))
    .finally(() => pool.replicaRoom.expectAt(peer, clock.monotonicMs() + (replicate?.intervalMs ?? 0)));
}

function checkSource(
  record: VolumeRecord,
  wanted: { readonly epoch: number; readonly lineage: string | undefined },
): void {
  if (kindOf(record) !== "sized")
    throw preconditionError(`cannot send volume ${record.name}: it has no size on this node`);
  checkSendable(record, wanted);
}
