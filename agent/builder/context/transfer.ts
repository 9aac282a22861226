// Passes incoming data to the build's Worker one batch at a time, so a sender that is faster than the disk has to wait.

import { collectChunks } from "../../../native/index.ts";
import { abortable } from "../../../proto/base/abort.ts";
import { inBatches } from "../../../proto/base/arrays.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { CopyThread } from "../copy/thread.ts";
import type { BuildRequest, DirectoryTransfer, ReportStatus } from "../types.ts";
import type { Checked } from "./fetch-checks.ts";
import type { FileChunk } from "./received.ts";

const BATCH_BYTES = 1024 * 1024;
const BATCH_ENTRIES = 1_000;
const REPORT_INTERVAL_MS = 100;
export const TRANSFERRING = "transferring context:";

/** The dependencies for fetching a build's sources. */
export interface FetchDeps extends Pick<BuildRequest, "secret" | "ssh">, Checked {
  readonly thread: CopyThread;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly report: ReportStatus;
  readonly signal: AbortSignal;
}

type IncomingData = AsyncIterable<Uint8Array | { readonly index: number; readonly data: Uint8Array }>;

/** `text` labels the transfer's progress line. */
export async function transfer(
  { id, stream, text }: { readonly id: number; readonly stream: IncomingData; readonly text: string },
  { clock, signal, report, thread }: FetchDeps,
): Promise<void> {
  let [doneBytes, reportedMs] = [0, clock.monotonicMs()];
  const pass = async (): Promise<void> => {
    for await (const { bytes, pieces } of batches(stream)) {
      await thread.call("append", [id, bytes, pieces], signal);
      doneBytes += bytes.length;
      collectChunks(bytes.length);
      if (clock.monotonicMs() - reportedMs < REPORT_INTERVAL_MS) continue;
      reportedMs = clock.monotonicMs();
      report({ text, doneBytes, isDone: false });
    }
  };
  signal.throwIfAborted();
  await abortable(pass(), signal);
  report({ text, doneBytes, isDone: true });
}

async function* batches(
  stream: IncomingData,
): AsyncGenerator<{ readonly bytes: Uint8Array; readonly pieces: FileChunk[] }> {
  const held: Uint8Array[] = [];
  const pieces: FileChunk[] = [];
  let size = 0;
  for await (const piece of stream) {
    const data = "data" in piece ? piece.data : piece;
    if (data.length === 0) continue;
    if ("index" in piece) pieces.push({ index: piece.index, length: data.length });
    size += data.length;
    if (held.push(data) < BATCH_ENTRIES && size < BATCH_BYTES) continue;
    yield { bytes: Buffer.concat(held.splice(0)), pieces: pieces.splice(0) };
    size = 0;
  }
  if (size > 0) yield { bytes: Buffer.concat(held), pieces };
}

/** Returns the ID of the resulting tree. */
export async function transferDirectory(dir: DirectoryTransfer, fetching: FetchDeps): Promise<number> {
  const { signal, thread } = fetching;
  const id = thread.newId();
  const wanted: number[] = [];
  for (const batch of inBatches(dir.entries, BATCH_ENTRIES))
    wanted.push(...(await thread.call("list", [id, batch], signal)));
  await transfer({ id, stream: dir.fetch(wanted), text: TRANSFERRING }, fetching);
  return id;
}
