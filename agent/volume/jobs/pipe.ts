// The two sides of VolumeTransfers.Pipe. The caller may end its half early. The peer's half ends only once its handler
// has succeeded, so the end of the stream always means that it is complete.

import type { Duplex } from "node:stream";
import { abortable, childSignal, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorData, unavailable } from "../../../proto/base/errors.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import type { PipeFrame, VolumePipeService } from "../../../proto/rpc/volume-pipe.ts";
import { PipeEnd } from "./pipe-end.ts";

/** Longer than the peer waits for a job that it does not have yet. */
const ACCEPT_MS_MAX = 30_000;

export interface PeerLink {
  readonly client: Client<VolumePipeService>;
  close(): void;
}

interface Call {
  readonly link: PeerLink;
  readonly jobId: string;
  readonly peerName: string;
  readonly clock: Clock;
}

/** Resolves once the peer has accepted the call. The link is closed when the stream is done, or the signal aborts. */
export async function openPipe({ clock, jobId, link, peerName }: Call, parent: AbortSignal): Promise<Duplex> {
  const call = childSignal(parent);
  const { signal } = call;
  const end = new PipeEnd(clock);
  const { stream } = end;
  const close = (): void => {
    call.release();
    link.close();
  };
  signal.addEventListener("abort", () => stream.destroy(signal.reason as Error), { once: true });
  stream.once("close", () => {
    call.abort(new SwarmError("Cancelled", "the pipe was closed"));
    close();
  });
  async function* requests(): AsyncGenerator<PipeFrame, void, undefined> {
    yield { jobId, chunks: [] };
    yield* end.frames(signal);
    // A destroyed stream must cancel the call, or the peer would take its input for complete.
    if (!end.isComplete) throw new SwarmError("Cancelled", "the pipe was closed");
  }
  const fail = (error: unknown): Error => {
    const { code, message, reason } = errorData(error);
    const failure = new SwarmError(code, `node ${peerName}: ${message}`, { cause: error, reason });
    stream.destroy(failure);
    return failure;
  };
  const responses = link.client.pipe(requests(), { signal })[Symbol.asyncIterator]();
  try {
    const deadline = { clock, ms: ACCEPT_MS_MAX, what: "connecting to its --image-port", parent };
    const accepted = await withDeadline(deadline, (until) => abortable(responses.next(), until));
    if (accepted.done === true) throw unavailable("it closed the connection");
  } catch (error) {
    throw fail(error);
  }
  void end.receive(responses, signal).then(() => {
    end.discard();
    link.close();
  }, fail);
  return stream;
}

/** Accepts the call, runs `serve`, and yields what it writes. Throws its error. */
export async function* servePipe(
  options: { readonly requests: AsyncIterator<PipeFrame>; readonly clock: Clock },
  serve: (pipe: Duplex, signal: AbortSignal) => Promise<void>,
  signal: AbortSignal,
): AsyncGenerator<PipeFrame, void, undefined> {
  const end = new PipeEnd(options.clock);
  const { stream } = end;
  const cut = (): void => void stream.destroy(signal.reason as Error);
  signal.addEventListener("abort", cut, { once: true });
  void end.receive(options.requests, signal).catch((error: unknown) => stream.destroy(error as Error));
  const served = serve(stream, signal);
  void served.then(
    () => stream.writableEnded || stream.destroyed || stream.end(),
    () => stream.destroy(),
  );
  try {
    yield { chunks: [] };
    yield* end.frames(signal);
    await abortable(served, signal);
    if (!end.isComplete) throw stream.errored ?? new SwarmError("Internal", "the pipe was closed before its end");
  } finally {
    signal.removeEventListener("abort", cut);
    stream.destroy();
  }
}
