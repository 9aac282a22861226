// The sending half of a folder's transfer: the list of its entries, then the files that the other end asks for.

import { SwarmError } from "../base/errors.ts";
import { Packet, PacketType, type Stat } from "../gen/buildkit.ts";
import type { Messages } from "./messages.ts";

export interface OfferedEntry {
  readonly stat: Stat;
  /** Of regular files, in pieces of at most 1 MiB. */
  readonly read?: (() => AsyncIterable<Uint8Array> | Iterable<Uint8Array>) | undefined;
}

/** `entries`: by name within each folder, a folder right before what is in it. */
export async function sendFolder(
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
  // The other end may ask before the list has ended, and read no more of it until it is served.
  await Promise.all([list(), serve(call, readers)]);
}

async function serve(call: Messages<Packet, Packet>, readers: readonly OfferedEntry["read"][]): Promise<void> {
  for await (const { type, index, data: why } of call) {
    if (type === PacketType.FINISH) return call.send(Packet.create({ type }));
    if (type === PacketType.ERROR) throw new SwarmError("FailedPrecondition", Buffer.from(why).toString());
    const read = readers[index];
    if (read === undefined) throw new SwarmError("InvalidArgument", `entry ${index} was asked for, which is no file`);
    const last = Packet.create({ type: PacketType.DATA, index });
    for await (const data of read()) if (data.length > 0) await call.send({ ...last, data });
    await call.send(last);
  }
  throw new SwarmError("Unavailable", "the transfer of files was broken off");
}
