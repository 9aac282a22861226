// Checks that a blob is the layer that a manifest says it is. A layer that is already unpacked is not read again, so a
// manifest can pair its diff ID with any blob on the node, such as the manifest of a private image.

import { createHash } from "node:crypto";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import { decompress } from "../../../native/index.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { Descriptor } from "../content.ts";
import { invalidImage } from "../image-config.ts";
import type { ContentStore } from "./content-store.ts";

const REMEMBERED_MAX = 10_000;

export class LayerCheck {
  readonly #content: ContentStore;
  /** By the digest of the blob. */
  readonly #diffIds = new BoundedMap<string, string>(REMEMBERED_MAX);

  constructor(content: ContentStore) {
    this.#content = content;
  }

  /** The blob must be pinned. Throws InvalidArgument, or FailedPrecondition if it is not stored. */
  async check(
    { blob: { digest, sizeBytes }, diffId }: { readonly blob: Descriptor; readonly diffId: string },
    signal: AbortSignal,
  ): Promise<void> {
    if (!this.#content.has(digest))
      throw preconditionError(
        `this node has the base layer ${diffId} only in unpacked form: ask an admin to load the base image again`,
      );
    const isIt =
      this.#content.sizeBytes(digest) === sizeBytes &&
      (digest === diffId || (await this.#diffIdOf(digest, signal)) === diffId);
    if (!isIt) throw invalidImage(`${digest} is not the layer ${diffId}`);
  }

  async #diffIdOf(digest: string, signal: AbortSignal): Promise<string> {
    const known = this.#diffIds.get(digest);
    if (known !== undefined) return known;
    const hash = createHash("sha256");
    for await (const piece of decompress(this.#content.read(digest, { from: 0 }, signal))) {
      signal.throwIfAborted();
      hash.update(piece);
    }
    const diffId = `sha256:${hash.digest("hex")}`;
    this.#diffIds.set(digest, diffId);
    return diffId;
  }
}
