// Receives an image that was sent to this node: fetches it from other nodes before a task needs it, and reports
// progress. The leader removes images in the same way.

import type { Clock } from "../../../proto/base/clock.ts";
import { notFound } from "../../../proto/base/errors.ts";
import type { ImageOpen, StreamFrame } from "../../../proto/gen/streams.ts";
import { type ImageReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import type { PullRequest } from "../store/api.ts";
import { PullProgress } from "../transfer/pull-progress.ts";
import type { ImageStore } from "../store/image-store.ts";
import type { ImagePeers } from "./peers.ts";

export interface ReceiveOptions {
  readonly store: Pick<
    ImageStore,
    "digests" | "find" | "inherit" | "manifest" | "ownership" | "pull" | "remove" | "removeBuilt" | "tag" | "untag"
  >;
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
  open: ImageOpen,
  signal: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  if (open.removal === undefined) yield* receive(options, open, signal);
  else await remove(options, open, signal);
  yield { frame: { $case: "exit", value: { code: 0 } } };
}

async function remove(
  { store }: ReceiveOptions,
  { digest, name, removal }: ImageOpen,
  signal: AbortSignal,
): Promise<void> {
  if (name.includes("@")) return store.removeBuilt([{ digest, tag: "" }], signal);
  const found = store.ownership(name);
  if (found === undefined || found.id !== store.ownership(digest)?.id) return;
  if (removal?.keepsImage === true) await store.untag(name);
  else await store.remove(name, { force: false }, signal);
}

async function* receive(
  options: ReceiveOptions,
  { digest, inheritance, isReplica, name, owners }: ImageOpen,
  signal: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  const { store } = options;
  const reference = parseImageReference(name);
  const before = await store.find(digest);
  const onlyNames = inheritance !== undefined && (inheritance.isWithdrawn || store.digests().includes(digest));
  if (!onlyNames && (before === undefined || before.isForeign === true || isReplica))
    yield* fetchFromPeers(options, { reference: { ...reference, digest }, isReplica }, signal);
  const found = await store.find(digest);
  if (inheritance !== undefined) await store.inherit({ ...inheritance, name, ref: found?.id ?? digest });
  else if (reference.digest === undefined)
    await store.tag(found?.id ?? digest, name, owners && { [name]: owners.stacks });
}

/** Takes what this node lacks from other nodes. */
export async function* fetchFromPeers(
  { clock, peers, store }: ReceiveOptions,
  request: Pick<PullRequest, "isNamed" | "isReplica"> & {
    readonly reference: ImageReference & { readonly digest: string };
  },
  signal: AbortSignal,
): AsyncGenerator<StreamFrame, void, undefined> {
  const { digest } = request.reference;
  const end = peers.begin(digest);
  try {
    const origins = await peers.origins(digest, signal);
    const others = request.isNamed === true && (await store.find(digest)) !== undefined ? store : origins[0];
    if (others === undefined)
      throw notFound(
        `no other node can provide image ${digest}: the node that has it may have only just received it, or its image port is blocked (run tsswarm network doctor)`,
      );
    const { bytes, mediaType } = await others.manifest(digest, signal);
    const root = { digest, mediaType, sizeBytes: bytes.length };
    const progress = new PullProgress();
    let reportedMs = -Infinity;
    for await (const line of store.pull({ ...request, root, origins }, signal)) {
      const { done: doneBytes, total: totalBytes } = progress.add(line);
      if (totalBytes === 0 || clock.monotonicMs() - reportedMs < STEP_MS) continue;
      reportedMs = clock.monotonicMs();
      yield { frame: { $case: "imageReceived", value: { doneBytes, totalBytes } } };
    }
  } finally {
    end();
  }
}
