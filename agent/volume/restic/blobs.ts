// Streams one blob of the images that a backup of the cluster's state includes.

import { once } from "node:events";
import { PassThrough } from "node:stream";
import { childSignal } from "../../../proto/base/abort.ts";
import { invalid } from "../../../proto/base/errors.ts";
import type { BackupBlob } from "../../../proto/model/volume/repository.ts";
import { LONG, type Remote } from "./restic.ts";
import { isSnapshotId } from "./tags.ts";

export const IMAGES_DIR = "/images";

export async function* fetchBlob(
  { repository, restic }: Remote,
  { backupId, digest }: BackupBlob,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const hex = /^sha256:([0-9a-f]{64})$/.exec(digest)?.[1];
  if (hex === undefined || !isSnapshotId(backupId)) throw invalid("invalid backup ID or digest");
  const until = childSignal(signal);
  const output = new PassThrough({ highWaterMark: 2 ** 20 });
  const onOutput = (chunk: Buffer): Promise<unknown> | undefined =>
    output.write(chunk) ? undefined : once(output, "drain", { signal: until.signal });
  const args = ["dump", "--quiet", backupId, `${IMAGES_DIR}/${hex}`];
  const exited = restic.run(repository, { args, onOutput, access: "read", limits: LONG }, until.signal).then(
    () => output.end(),
    (error: unknown) => output.destroy(error as Error),
  );
  try {
    yield* output as AsyncIterable<Uint8Array>;
  } finally {
    until.abort();
    until.release();
    await exited;
  }
}
