// The caller's side of a volume pipe whose bulk data arrives on a plain TLS connection (pipe-socket-server.ts). Anyone
// on the path can end that connection, so only the call says whether its data is complete.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { causedBy, unavailable } from "../../../proto/base/errors.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { type TlsIdentity, peerConnection } from "../../../proto/rpc/tls.ts";
import { PIPE_SOCKET, type PipeFrame, type VolumePipeService } from "../../../proto/rpc/volume-pipe.ts";
import { connectForBulk } from "./bulk-reader.ts";

export interface PipePeer {
  readonly nodeId: string;
  readonly to: { readonly host: string; readonly port: number } | { readonly path: string };
  /** The one that the call uses. */
  readonly identity: TlsIdentity;
  readonly clock: Clock;
}

/** Returns a client that yields the peer's data in order, whichever way it arrives. */
export function withPipeSocket(client: Client<VolumePipeService>, peer: PipePeer): Client<VolumePipeService> {
  return {
    async *pipe(input, options) {
      const responses = client.pipe(offerSocket(input), options)[Symbol.asyncIterator]();
      try {
        for (let next = await responses.next(); next.done !== true; next = await responses.next()) {
          const { socketName = "" } = next.value;
          if (socketName === "") yield next.value;
          else yield* readSocket(peer, socketName, { outcome: responses.next(), signal: options.signal });
        }
      } finally {
        // It waits for a pending read, which ends with the call's signal.
        void responses.return?.().catch(() => undefined);
      }
    },
  };
}

async function* offerSocket(input: AsyncIterable<PipeFrame>): AsyncGenerator<PipeFrame, void, undefined> {
  for await (const frame of input) yield frame.jobId === undefined ? frame : { ...frame, takesSocket: true };
}

async function* readSocket(
  { clock, identity, nodeId, to }: PipePeer,
  servername: string,
  { outcome, signal }: { readonly outcome: Promise<IteratorResult<PipeFrame>>; readonly signal: AbortSignal },
): AsyncGenerator<PipeFrame, void, undefined> {
  const { chunks, socket } = connectForBulk({ ...to, ...peerConnection(identity, nodeId), servername }, clock);
  socket.setKeepAlive(true, PIPE_SOCKET.keepAliveMs);
  let hasFailed = false as boolean;
  const close = (): void => {
    hasFailed = true;
    socket.destroy();
  };
  // Through the tunnel's forwarder, the peer's confirmation can overtake the last data.
  outcome.then(({ done }) => done === true && close(), close);
  signal.addEventListener("abort", close, { once: true });
  let receivedBytes = 0;
  try {
    for await (const chunk of chunks) {
      receivedBytes += chunk.length;
      yield { chunks: [chunk] };
    }
  } finally {
    signal.removeEventListener("abort", close);
    socket.destroy();
  }
  // Otherwise the call has the cause, which may be the peer's own failure.
  if (socket.errored !== null && receivedBytes === 0 && !hasFailed)
    throw causedBy(socket.errored, "Unavailable", "cannot open the data connection");
  const deadline = { clock, ms: PIPE_SOCKET.waitMs, what: "confirming the transfer" };
  const last = await withDeadline(deadline, (until) => abortable(outcome, until));
  if (last.done === true || last.value.socketBytes !== receivedBytes) throw unavailable(PIPE_SOCKET.closed);
}
