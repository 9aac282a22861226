// Receives an image that was sent to this node: fetches it from other nodes before a task needs it, and reports
// progress.

import type { Clock } from "../../../proto/base/clock.ts";
import { notFound } from "../../../proto/base/errors.ts";
import type { ImageProgress } from "../../../proto/gen/local.ts";
import type { ImageOpen, StreamFrame } from "../../../proto/gen/streams.ts";
import { type ImageReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import { PullProgress } from "../transfer/pull-progress.ts";
import type { FoundImage, PullRequest } from "../store/api.ts";
import type { InheritedName } from "../store/inherited.ts";
import type { ImagePeers } from "./peers.ts";

export interface ReceiveOptions {
  readonly store: {
    find(ref: string): Promise<FoundImage | undefined>;
    pull(request: PullRequest, signal: AbortSignal): AsyncIterable<ImageProgress>;
    tag(ref: string, target: string): Promise<void>;
    inherit(name: InheritedName): Promise<void>;
    digests(): readonly string[];
  };
  readonly peers: Pick<ImagePeers, "begin" | "origins">;
  readonly clock: Clock;
}

const STEP_MS = 250;

/**
 * Ends with an exit frame once the image is stored under its name. The name counts as local, so no registry resolves
 * it.
 */
export async function* receiveImage(
  options: ReceiveOptions,
  { digest, inheritance, isReplica, name }: ImageOpen,
  signal: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  const { store } = options;
  const reference = parseImageReference(name);
  const before = await store.find(digest);
  const onlyNames = inheritance !== undefined && (inheritance.isWithdrawn || store.digests().includes(digest));
  if (!onlyNames && (before === undefined || before.isForeign === true || isReplica))
    yield* fetch(options, { reference: { ...reference, digest }, isReplica }, signal);
  const found = await store.find(digest);
  if (inheritance !== undefined) await store.inherit({ ...inheritance, name, ref: found?.id ?? digest });
  else if (reference.digest === undefined) await store.tag(found?.id ?? digest, name);
  yield { frame: { $case: "exit", value: { code: 0 } } };
}

async function* fetch(
  { clock, peers, store }: ReceiveOptions,
  {
    isReplica,
    reference,
  }: { readonly reference: ImageReference & { readonly digest: string }; readonly isReplica: boolean },
  signal: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  const { digest } = reference;
  const end = peers.begin(digest);
  try {
    const origins = await peers.origins(digest, signal);
    const [others] = origins;
    if (others === undefined)
      throw notFound(
        `no other node can provide image ${digest}: the node that has it may have only just received it, or its image port is blocked (run tsswarm network doctor)`,
      );
    const { bytes, mediaType } = await others.manifest(digest, signal);
    const root = { digest, mediaType, sizeBytes: bytes.length };
    const progress = new PullProgress();
    let reportedMs = -Infinity;
    for await (const line of store.pull({ reference, root, origins, isReplica }, signal)) {
      const { done: doneBytes, total: totalBytes } = progress.add(line);
      if (totalBytes === 0 || clock.monotonicMs() - reportedMs < STEP_MS) continue;
      reportedMs = clock.monotonicMs();
      yield { frame: { $case: "imageReceived", value: { doneBytes, totalBytes } } };
    }
  } finally {
    end();
  }
}
