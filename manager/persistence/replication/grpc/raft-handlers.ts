// The receiving side of Raft streams. A stream starts with the sender's identity and ends when that member is removed.

import { abortable } from "../../../../proto/base/abort.ts";
import { SwarmError, invalid } from "../../../../proto/base/errors.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import { because } from "../../../../proto/base/reason.ts";
import type {
  RaftFrame,
  RaftFrameAck,
  RaftHello,
  RaftMessages,
  RaftService,
  RaftSnapshotChunk,
  RaftSnapshotResult,
} from "../../../../proto/gen/raft.ts";
import type { CallContext, Caller } from "../../../../proto/rpc/caller.ts";
import { rejectForwarded } from "../../../../proto/rpc/forwarded.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import { THIS_RELEASE } from "../../../../proto/model/levels.ts";
import type { TransportReceiver } from "../transport.ts";
import type { GrpcTransport } from "./grpc-transport.ts";
import { messageFromWire } from "./raft-wire.ts";
import { readSnapshot } from "./snapshot-stream.ts";

export interface RaftHandlersOptions {
  readonly transport: Pick<GrpcTransport, "admit" | "prove" | "opened" | "recordContact">;
  readonly receiver: TransportReceiver;
  /** Throws if the caller is no longer a manager, regardless of its certificate. */
  readonly checkPeer: (caller: Caller) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

const ACK_EVERY_MS = 500;
const ADDR_LENGTH_MAX = 300;

export function raftHandlers(options: RaftHandlersOptions): Handlers<typeof RaftService> {
  return {
    messages: (frames, context) => takeMessages(options, frames, context),
    snapshot: (parts, context) => takeSnapshot(options, parts, context),
  };
}

async function* takeMessages(
  { transport, receiver, checkPeer, clock, logger }: RaftHandlersOptions,
  frames: AsyncIterable<RaftFrame>,
  context: CallContext,
): AsyncGenerator<RaftFrameAck, void, undefined> {
  let raftId: number | undefined;
  let closed = (): void => undefined;
  let ackedMs = 0;
  try {
    for await (const { part } of untilAborted(frames, context.signal)) {
      if (raftId === undefined) {
        if (part?.$case !== "hello") throw invalid("a Raft stream must begin with a hello");
        raftId = part.value.raftId;
        admit({ transport, receiver, checkPeer }, part.value, context);
        closed = transport.opened(raftId);
      } else {
        if (receiver.isRemoved(raftId)) throw removedError();
        checkPeer(context.caller);
        transport.recordContact(raftId);
        if (part?.$case === "messages") receive({ receiver, logger }, { raftId, messages: part.value });
      }
      const nowMs = clock.monotonicMs();
      if (ackedMs !== 0 && nowMs - ackedMs < ACK_EVERY_MS) continue;
      yield { program: ackedMs === 0 ? THIS_RELEASE : undefined, isDiskFull: receiver.isDiskFull() };
      ackedMs = nowMs;
    }
  } finally {
    closed();
  }
}

function admit(
  { transport, receiver, checkPeer }: Pick<RaftHandlersOptions, "transport" | "receiver" | "checkPeer">,
  hello: RaftHello,
  context: CallContext,
): void {
  if (hello.addr.length > ADDR_LENGTH_MAX)
    throw invalid(`invalid address: ${hello.addr.length} characters is too long`);
  const nodeId = nodeOf(context);
  if (receiver.isRemoved(hello.raftId)) throw removedError();
  checkPeer(context.caller);
  transport.admit({ ...hello, nodeId });
}

function receive(
  { receiver, logger }: Pick<RaftHandlersOptions, "receiver" | "logger">,
  from: { readonly raftId: number; readonly messages: RaftMessages },
): void {
  const read = from.messages.messages.map((wire) => messageFromWire(wire)?.message);
  const taken = read.filter((each) => each !== undefined && each.from === from.raftId && each.type !== "snap");
  if (taken.length < read.length)
    logger.warn("dropped invalid messages from a manager", {
      member: from.raftId,
      count: read.length - taken.length,
    });
  if (taken.length > 0) receiver.receive(taken.filter((each) => each !== undefined));
}

async function* takeSnapshot(
  { checkPeer, receiver, transport }: RaftHandlersOptions,
  parts: AsyncIterable<RaftSnapshotChunk>,
  context: CallContext,
): AsyncGenerator<RaftSnapshotResult, void, undefined> {
  const nodeId = nodeOf(context);
  const snapshot = await readSnapshot(untilAborted(parts, context.signal));
  const { from, to } = snapshot.message;
  transport.prove({ raftId: from, nodeId, to });
  if (receiver.isRemoved(from)) throw removedError();
  checkPeer(context.caller);
  await receiver.receiveSnapshot(snapshot, context.signal);
  yield {};
}

/** Yields items until the signal aborts, then throws immediately, even if the stream is idle. */
async function* untilAborted<T>(items: AsyncIterable<T>, signal: AbortSignal): AsyncGenerator<T, void, undefined> {
  const iterator = items[Symbol.asyncIterator]();
  for (;;) {
    const next = await abortable(iterator.next(), signal);
    if (next.done === true) return;
    yield next.value;
  }
}

function nodeOf(context: CallContext): string {
  rejectForwarded(context);
  const { caller } = context;
  if (caller.kind !== "node") throw new SwarmError("PermissionDenied", "only managers can send Raft messages");
  return caller.nodeId;
}

function removedError(): SwarmError {
  const message = "this manager was removed from the cluster's managers";
  return new SwarmError("PermissionDenied", message, { reason: because("manager-removed") });
}
