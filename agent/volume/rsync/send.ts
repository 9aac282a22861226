// The source's half of one pass of a copy job.

import { join } from "node:path";
import type { Duplex } from "node:stream";
import { scanTree, syncFileSystem } from "../../../native/index.ts";
import { abortable, childSignal } from "../../../proto/base/abort.ts";
import { preconditionError, unavailable } from "../../../proto/base/errors.ts";
import type { CopyWork } from "../../../proto/gen/volume-jobs.ts";
import { packList } from "../carried-list.ts";
import { DATA, type VolumeRecord, copyOf } from "../record.ts";
import type { VolumeCopies } from "../types.ts";
import { checkExit, rsyncPath, startSender } from "./command.ts";
import { sendManifest, sendMessage, sendOffer } from "./messages.ts";
import { bootId, isUnchanged } from "./mirror.ts";
import { checkPlain } from "./plain.ts";

export type SourceCopies = Pick<VolumeCopies, "find" | "pinned" | "seal">;

export interface Sending {
  readonly copies: SourceCopies;
  readonly name: string;
  readonly work: CopyWork;
  readonly pipe: Duplex;
}

/** The caller ends the pipe, which tells the target that the pass succeeded here. */
export async function sendVolume(sending: Sending, signal: AbortSignal): Promise<void> {
  const { copies, name, pipe, work } = sending;
  using connected = childSignal(signal);
  const onClose = (): void => connected.abort(pipe.errored ?? unavailable("the target node disconnected"));
  pipe.once("close", onClose);
  try {
    rsyncPath();
    checkPlain(copies.find(name).record);
    if (work.final) await copies.seal(name, work.epoch, signal);
    await copies.pinned({ name, reason: "a move" }, () => sendPass(sending, connected.signal), signal);
  } finally {
    pipe.off("close", onClose);
  }
}

async function sendPass({ copies, name, pipe, work }: Sending, signal: AbortSignal): Promise<void> {
  const { path, record } = copies.find(name);
  const dir = join(path, DATA);
  const { createdAtMs, labels } = record;
  checkCurrent(record, work);
  const imageFiles = work.final ? await packList({ path, record }) : undefined;
  await sendOffer(pipe, { labels, createdAtMs, imageFiles, lineage: copyOf(record).lineage, bootId: await bootId() });
  const totals = await scanTree(dir, (manifest) => sendManifest(pipe, manifest), signal);
  await sendMessage(pipe, totals);
  if (!work.final) await syncFileSystem(dir, signal);
  const rsync = startSender({ dir, sparse: totals.sparseFiles > 0 }, signal);
  pipe.pipe(rsync.stdin);
  rsync.stdout.pipe(pipe, { end: false });
  const sent = new Promise((resolve) => rsync.stdout.once("close", resolve));
  checkExit(await rsync.exited, work);
  await abortable(sent, signal);
  if (!work.final) return;
  if (!(await isUnchanged(dir, totals, signal)))
    throw preconditionError(
      `volume ${name} changed after its containers had stopped; stop the process that writes to ${dir}`,
    );
  checkCurrent(copies.find(name).record, work);
}

function checkCurrent(record: VolumeRecord, work: CopyWork): void {
  const { epoch, state } = copyOf(record);
  if (epoch === work.epoch && (state === "sealed" || (state === "active" && !work.final))) return;
  throw preconditionError(
    `the source's copy of volume ${record.name} is ${state} at epoch ${epoch}, which is not the copy to move (epoch ${work.epoch}); check "tsswarm volume ls --cluster"`,
  );
}
