// Downloads a blob from any origin that has it. Resumes interrupted transfers, moves to the next origin if one lacks
// the blob or sends bad data, and gives up in bounded time. No origin is trusted.

import { abortable, childSignal } from "../../../proto/base/abort.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError, notFound, unavailable } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { Origin } from "../content.ts";
import { invalidImage } from "../image-config.ts";
import type { IncomingBlob } from "../store/incoming-blob.ts";

/** Limit on consecutive attempts that make too little progress. */
const ATTEMPTS_MAX = 5;
const RETRY = { firstMs: 250, maxMs: 5_000 };
/** A transfer slower than this is treated as stalled. */
const SLOWEST = { bytes: 16 * 1024, ms: 60_000 };

export interface BlobFetchOptions {
  readonly origins: readonly Origin[];
  readonly clock: Clock;
  readonly random: Random;
  readonly onBytes: (doneBytes: number) => void;
}

/**
 * Rejects with the last origin's error, or with InvalidArgument if all received data was bad. In that case the file is
 * left empty.
 */
export async function fetchBlob(
  incoming: IncomingBlob,
  fetching: BlobFetchOptions,
  signal: AbortSignal,
): Promise<void> {
  const { digest, sizeBytes } = incoming.blob;
  if (incoming.length === sizeBytes) {
    // A previous daemon had already downloaded all of it.
    if (incoming.finish()) return;
    await incoming.restart();
  }
  const left = new Set(fetching.origins);
  const backoff = new Backoff({ ...RETRY, random: fetching.random });
  // The origins whose bytes are in the file. Undefined stands for bytes from an earlier attempt.
  let contributors = new Set<Origin | undefined>(incoming.length > 0 ? [undefined] : []);
  let failure: unknown = notFound(`blob ${digest} not found in any source`);
  while (left.size > 0) {
    for (const origin of left) {
      const before = incoming.length;
      if (before < sizeBytes) {
        contributors.add(origin);
        try {
          await receive(incoming, { ...fetching, origin }, signal);
        } catch (error) {
          signal.throwIfAborted();
          failure = error;
          if (!isSwarmError(error, "Unavailable", "DeadlineExceeded", "ResourceExhausted")) {
            if (!isSwarmError(error)) throw error;
            left.delete(origin);
            if (isSwarmError(error, "InvalidArgument")) {
              await incoming.restart();
              contributors = new Set();
            }
            continue;
          }
        }
      }
      if (incoming.length === sizeBytes) {
        if (incoming.finish()) return;
        if (contributors.size > 1) return fetchFromOne(incoming, { ...fetching, origins: [...left] }, signal);
        failure = invalidImage(`the content of ${digest} does not match its digest (from ${namesOf(contributors)})`);
        left.delete(origin);
        await incoming.restart();
        contributors = new Set();
        continue;
      }
      if (incoming.length - before >= SLOWEST.bytes) backoff.reset();
    }
    if (left.size === 0) break;
    if (backoff.tries >= ATTEMPTS_MAX) throw truncatedError(incoming, failure);
    await fetching.clock.sleep(backoff.nextMs(), signal);
  }
  throw failure;
}

/** Used after bytes from several origins failed verification. Tries each origin in turn for the entire blob. */
async function fetchFromOne(incoming: IncomingBlob, fetching: BlobFetchOptions, signal: AbortSignal): Promise<void> {
  let failure: unknown;
  for (const origin of fetching.origins) {
    await incoming.restart();
    try {
      await fetchBlob(incoming, { ...fetching, origins: [origin] }, signal);
      return;
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      failure = error;
    }
  }
  throw failure;
}

/** Makes one request and returns when the origin's stream ends. */
async function receive(
  incoming: IncomingBlob,
  from: { readonly origin: Origin; readonly clock: Clock; readonly onBytes: (doneBytes: number) => void },
  parent: AbortSignal,
): Promise<void> {
  const { clock, origin } = from;
  const until = childSignal(parent);
  let cancel = (): void => undefined;
  let done = incoming.length;
  const watch = (length: number): void => {
    cancel = clock.after(SLOWEST.ms, () => {
      if (done - length >= SLOWEST.bytes) watch(done);
      else until.abort(unavailable(`download of ${incoming.blob.digest} from ${origin.name} stalled`));
    });
  };
  watch(done);
  const chunks = origin.blob(incoming.blob, { from: incoming.length }, until.signal)[Symbol.asyncIterator]();
  let ended = false;
  try {
    for (;;) {
      const next = await abortable(chunks.next(), until.signal);
      ended = next.done === true;
      if (next.done === true) return;
      await incoming.write(next.value);
      from.onBytes((done += next.value.length));
    }
  } finally {
    cancel();
    until.release();
    await incoming.flush();
    // Not awaited: return() never settles while the source is waiting for its next byte.
    if (!ended) void Promise.resolve(chunks.return?.()).catch(() => undefined);
  }
}

function truncatedError(incoming: IncomingBlob, failure: unknown): SwarmError {
  const { digest, sizeBytes } = incoming.blob;
  const why = isSwarmError(failure, "NotFound") ? "" : `: ${errorText(failure)}`;
  return new SwarmError("Unavailable", `${digest} ended after ${incoming.length} of ${sizeBytes} bytes${why}`, {
    cause: failure,
  });
}

function namesOf(contributors: ReadonlySet<Origin | undefined>): string {
  return [...contributors].map((contributor) => contributor?.name ?? "an earlier attempt").join(", ");
}
