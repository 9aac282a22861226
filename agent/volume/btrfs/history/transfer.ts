// Copies a snapshot's files from a peer with rsync, which can fill a plain volume as well as one with a size.

import type { Duplex } from "node:stream";
import { measureTree } from "../../../../native/index.ts";
import { abortable } from "../../../../proto/base/abort.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import type { VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import { snapshotOf } from "../../../../proto/model/volume/jobs.ts";
import { ANONYMOUS_LABEL } from "../../../../proto/model/volume/volume.ts";
import { parseManifest } from "../../backup/manifest.ts";
import { checkExit, startSender } from "../../rsync/command.ts";
import { readFrame, readOffer, readSize, sendFrame, sendMessage, sendOffer } from "../../rsync/messages.ts";
import type { TreeSize } from "../../rsync/mirror.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { type SnapshotRecord, withSnapshotFiles } from "./source.ts";

/** The peer's half. It sends only the snapshot that the leader has named in the job, whatever the caller writes. */
export function serveSnapshot(sized: SizedVolumes, job: VolumeJob, pipe: Duplex, parent: AbortSignal): Promise<void> {
  const snapshot = snapshotOf(job);
  if (snapshot === undefined) throw preconditionError("the restore names no snapshot on this node");
  return withSnapshotFiles(sized, { snapshot, signal: parent }, async ({ dir, record }, signal) => {
    const { labels, lineage, list, name, options } = record;
    const size = await measureTree(dir, signal);
    const announce = async (): Promise<void> => {
      await sendOffer(pipe, { labels, lineage, imageFiles: list, createdAtMs: 0, bootId: "" });
      await sendFrame(pipe, Buffer.from(JSON.stringify({ name, options, labels: {}, allocatedBytes: 0 })));
      await sendMessage(pipe, size);
    };
    await abortable(announce(), signal);
    const rsync = startSender({ dir, sparse: size.sparseFiles > 0 }, signal);
    pipe.pipe(rsync.stdin);
    rsync.stdout.pipe(pipe, { end: false });
    const sent = new Promise((resolve) => rsync.stdout.once("close", resolve));
    checkExit(await rsync.exited, { final: true });
    await abortable(sent, signal);
  });
}

/** Reads what precedes the files. The peer is untrusted, so only the options of a size are kept. */
export async function readAnnouncement(
  pipe: Duplex,
): Promise<{ readonly record: SnapshotRecord; readonly size: TreeSize }> {
  const { imageFiles: list, labels, lineage } = await readOffer(pipe);
  const { name, options } = parseManifest((await readFrame(pipe)).toString());
  // That label would hide the copy from the cluster, and let a prune remove it.
  const { [ANONYMOUS_LABEL]: _, ...allowed } = labels;
  return { record: { name, options, labels: allowed, lineage, list }, size: await readSize(pipe) };
}
