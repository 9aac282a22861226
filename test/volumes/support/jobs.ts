// Runs one volume job with the real pipe, but in one process and without a leader or a network.

import { openPipe, servePipe } from "../../../agent/volume/jobs/pipe.ts";
import type { JobHandler, JobProgress, JobRun } from "../../../agent/volume/types.ts";
import { defined } from "../../../proto/base/assert.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { VolumeJob, VolumeJobAssignment } from "../../../proto/gen/volume-jobs.ts";
import type { PipeFrame } from "../../../proto/rpc/volume-pipe.ts";

export interface TestJobOptions extends Pick<JobRun, "repository"> {
  /** The handler on the other node. */
  readonly peer?: JobHandler;
  /** Abort it to cancel the job on both nodes. */
  readonly signal?: AbortSignal;
  /** Each connection is cut once the peer has sent this much. */
  readonly cutAfterBytes?: number;
}

export interface TestJobRun extends JobRun {
  /** Every call of `progress`. */
  readonly reported: readonly JobProgress[];
  /** What the peer has sent over all connections. */
  readonly receivedBytes: () => number;
  /** Resolves when the peer's handler has settled for every connection so far. */
  readonly peerEnded: () => Promise<readonly PromiseSettledResult<void>[]>;
}

/** Returns the argument for a handler's `run`. */
export function testJobRun(
  fields: Pick<VolumeJob, "volume" | "work">,
  options: Partial<TestJobOptions> = {},
): TestJobRun {
  const { cutAfterBytes = Infinity, peer, repository, signal = new AbortController().signal } = options;
  const job = { ...VolumeJob.create({ id: "job", nodeId: "target", peerNodeId: peer ? "source" : "" }), ...fields };
  const reported: JobProgress[] = [];
  const served: Promise<void>[] = [];
  let receivedBytes = 0;
  const serve: Parameters<typeof servePipe>[1] = (stream, until) => {
    const serving = Promise.try(() => defined(peer?.serve, "the peer's handler")(job, stream, until));
    served.push(serving);
    return serving;
  };
  async function* pipe(input: AsyncIterable<PipeFrame>, call: { signal: AbortSignal }): AsyncGenerator<PipeFrame> {
    const requests = input[Symbol.asyncIterator]();
    const closed = new AbortController();
    const limit = receivedBytes + cutAfterBytes;
    await requests.next();
    try {
      for await (const frame of servePipe({ requests, clock }, serve, AbortSignal.any([call.signal, closed.signal]))) {
        for (const { length } of frame.chunks) receivedBytes += length;
        if (receivedBytes > limit) throw new Error("the link was cut");
        yield frame;
      }
    } finally {
      closed.abort(new Error("the pipe was closed"));
    }
  }
  const link = { client: { pipe }, close: () => undefined };
  return {
    ...VolumeJobAssignment.create({ peerName: "source" }),
    job,
    repository,
    signal,
    reported,
    progress: (progress) => void reported.push(progress),
    connect: () => openPipe({ link, jobId: job.id, peerName: "source", clock }, signal),
    confirm: () => Promise.resolve(),
    receivedBytes: () => receivedBytes,
    peerEnded: () => Promise.allSettled(served),
  };
}
