// A build for a plan. It reads the cache, but leaves no image, tag, cached step or cache mount for other builds.

import { preconditionError } from "../../proto/base/errors.ts";
import { tagOfImage } from "../../proto/model/image/reference.ts";
import { type TargetPlatform, runsOn } from "../image/platform.ts";
import type { LayerPins, PinnedImage } from "../image/store/build-store.ts";
import type { BoundedMap } from "../../proto/base/bounded-map.ts";

export class Preview {
  /** The directories that replace cache mounts, by key. */
  readonly mounts: Map<string, Promise<string>> = new Map();
  readonly #images: BoundedMap<string, readonly PinnedImage[]>;
  readonly #planKey: string;

  /** `images` is shared by all builds, because one service's image may be the base of another's in the same plan. */
  constructor(images: BoundedMap<string, readonly PinnedImage[]>, planKey: string) {
    this.#images = images;
    this.#planKey = planKey;
  }

  add(tag: string, platforms: readonly PinnedImage[]): void {
    this.#images.set(`${this.#planKey} ${tag}`, platforms);
  }

  find(ref: string, wanted: TargetPlatform, pins: LayerPins): PinnedImage | undefined {
    const all = this.#images.get(`${this.#planKey} ${tagOfImage(ref)}`) ?? [];
    const image = all.find(({ platform }) => runsOn(platform, wanted)) ?? all[0];
    if (image === undefined || pins.retain(image.layers)) return image;
    throw preconditionError(`the preview of ${ref} was removed from the build cache: run the command again`);
  }
}
