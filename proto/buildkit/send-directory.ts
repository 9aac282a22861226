// The sending side of a directory transfer: lists the entries, then sends the files that the receiver requests.

import { invalid, preconditionError, unavailable } from "../base/errors.ts";
import { Packet, PacketType, type Stat } from "../gen/buildkit.ts";
import type { Messages } from "./messages.ts";

export interface OfferedEntry {
  readonly stat: Stat;
  /** Reads a regular file in chunks of at most 1 MiB. */
  readonly read?: (() => AsyncIterable<Uint8Array> | Iterable<Uint8Array>) | undefined;
}

/** `entries` must be sorted by name, with each directory immediately before its contents. */
export async function sendDirectory(
  call: Messages<Packet, Packet>,
  entries: AsyncIterable<OfferedEntry> | Iterable<OfferedEntry>,
): Promise<void> {
  const readers: OfferedEntry["read"][] = [];
  async function list(): Promise<void> {
    for await (const { stat, read } of entries) {
      readers.push(read);
      await call.send(Packet.create({ stat }));
    }
    await call.send(Packet.create());
  }
  // The receiver may request a file before the list ends, and stop reading the list until it gets the file.
  await Promise.all([list(), serve(call, readers)]);
}

async function serve(call: Messages<Packet, Packet>, readers: readonly OfferedEntry["read"][]): Promise<void> {
  for await (const { type, index, data: why } of call) {
    if (type === PacketType.FINISH) return call.send(Packet.create({ type }));
    if (type === PacketType.ERROR) throw preconditionError(Buffer.from(why).toString());
    const read = readers[index];
    if (read === undefined) throw invalid(`requested entry ${index} is not a file`);
    const last = Packet.create({ type: PacketType.DATA, index });
    for await (const data of read()) if (data.length > 0) await call.send({ ...last, data });
    await call.send(last);
  }
  throw unavailable("the file transfer was interrupted");
}
