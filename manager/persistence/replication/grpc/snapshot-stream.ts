// Streams a snapshot to one peer on a separate connection, so that it does not block other messages. The Raft message
// goes first, then the state in chunks, and the peer confirms once it is durable.

import type { Clock } from "../../../../proto/base/clock.ts";
import { childSignal } from "../../../../proto/base/abort.ts";
import { SwarmError, invalid, unavailable } from "../../../../proto/base/errors.ts";
import { RaftService, type RaftSnapshotChunk } from "../../../../proto/gen/raft.ts";
import { createClient } from "../../../../proto/rpc/client.ts";
import type { RpcChannel } from "../../../../proto/rpc/channel.ts";
import type { IncomingSnapshot, OutgoingSnapshot } from "../transport.ts";
import { messageFromWire, messageToWire } from "./raft-wire.ts";

/** Timeout for the peer to accept the next chunk, and for its final response. */
const PROGRESS_MS_MAX = 30_000;

/** Resolves when the peer has stored the snapshot. */
export async function sendSnapshot(
  snapshot: OutgoingSnapshot,
  options: { readonly channel: RpcChannel; readonly clock: Clock; readonly signal: AbortSignal },
): Promise<void> {
  const { channel, clock } = options;
  using child = childSignal(options.signal);
  let disarm = (): void => undefined;
  const progress = (): void => {
    disarm();
    // The generator may be asked for one more chunk after the call has ended.
    if (child.signal.aborted) return;
    const stuck = unavailable(`timed out sending a snapshot to ${channel.peer}`);
    disarm = clock.after(PROGRESS_MS_MAX, () => child.abort(stuck));
  };
  try {
    progress();
    const results = createClient(RaftService, channel).snapshot(chunksOf(snapshot, progress), { signal: child.signal });
    for await (const _ of results) return;
    throw unavailable(`${channel.peer} did not confirm that it stored the snapshot`);
  } finally {
    child.abort();
    disarm();
  }
}

async function* chunksOf(
  snapshot: OutgoingSnapshot,
  progress: () => void,
): AsyncGenerator<RaftSnapshotChunk, void, undefined> {
  const message = messageToWire(snapshot.message, snapshot.membership);
  if (message === undefined) throw new SwarmError("Internal", "a snapshot must be sent with a Raft message");
  yield { part: { $case: "message", value: message } };
  for await (const chunk of snapshot.chunks) {
    progress();
    yield { part: { $case: "chunk", value: chunk } };
  }
  progress();
}

/** Reads an incoming snapshot. Throws InvalidArgument unless the first part is its Raft message. */
export async function readSnapshot(parts: AsyncIterable<RaftSnapshotChunk>): Promise<IncomingSnapshot> {
  const iterator = parts[Symbol.asyncIterator]();
  const first = await iterator.next();
  const part = first.done === true ? undefined : first.value.part;
  const read = part?.$case === "message" ? messageFromWire(part.value) : undefined;
  if (read?.message.type !== "snap")
    throw invalid("a snapshot must begin with its message; check that all managers run the same version");
  return { ...read, chunks: chunks(iterator) };
}

async function* chunks(iterator: AsyncIterator<RaftSnapshotChunk>): AsyncGenerator<Uint8Array, void, undefined> {
  for (let next = await iterator.next(); next.done !== true; next = await iterator.next()) {
    const { part } = next.value;
    if (part?.$case !== "chunk") throw invalid("a snapshot must contain only chunks after its message");
    yield part.value;
  }
}
