// Unpacks the layers that a power failure has lost, from the blobs that survived it.

import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { ContentStore } from "./content-store.ts";
import type { StoredImage } from "./image-index.ts";
import type { LayerStore } from "./layer-store.ts";

interface Stores {
  readonly clock: Clock;
  readonly content: ContentStore;
  readonly layers: LayerStore;
  readonly random: Random;
}

/** Call it at startup, before anything is collected. Throws if a missing layer has no intact blob. */
export async function unpackLostLayers(
  { clock, content, layers, random }: Stores,
  { document, layers: chain, roots }: StoredImage,
  signal: AbortSignal,
): Promise<void> {
  using pins = new DisposableStack();
  pins.defer(layers.pin(chain));
  for (const [index, chainId] of chain.entries()) {
    if (layers.has(chainId)) continue;
    const forms = roots.flatMap((root) => root.layers[index] ?? []);
    await content.recover(forms, { clock, random, origins: [], onBytes: () => undefined }, signal);
    const blob = forms.find(({ digest }) => content.has(digest));
    if (blob === undefined) throw new SwarmError("Internal", "one of its layers is missing");
    const source = { file: content.path(blob.digest), offset: 0, length: blob.sizeBytes };
    const diffId = document.diffIds[index] ?? "";
    await layers.ensure({ chainId, diffId, source, below: chain.slice(0, index) }, signal);
  }
}
