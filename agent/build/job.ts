// What the builder is made of, and what the parts of one build share.

import type { FileWorkers } from "../../native/index.ts";
import type { Random } from "../../proto/base/random.ts";
import type { Slots } from "../../proto/base/slots.ts";
import type { ContainerEngine } from "../engine/engine.ts";
import type { LayerLease } from "../image/build-store.ts";
import type { Registries } from "../image/content.ts";
import type { ImageStore } from "../image/image-store.ts";
import type { Platform } from "../image/platform.ts";
import type { ImageProviderOptions } from "../image/provide.ts";
import type { BuildCache, CacheOptions, CacheUse } from "./cache/cache.ts";
import type { Progress } from "./progress.ts";
import type { BuildFiles, BuildRequest } from "./types.ts";
import type { Work } from "./work.ts";

export interface BuilderOptions extends Omit<CacheOptions, "store"> {
  /** `<run>/build`, for secrets and sockets. */
  readonly runDir: string;
  readonly images: Pick<ImageStore, "building" | "inspect" | "pull">;
  readonly engine: Pick<ContainerEngine, "create" | "events" | "lend">;
  readonly registries: Registries;
  readonly loginsFor: ImageProviderOptions["loginsFor"];
  readonly machine: Platform;
  readonly random: Random;
}

export interface Job extends BuilderOptions, Work {
  readonly request: BuildRequest;
  readonly progress: Progress;
  readonly lease: LayerLease;
  readonly files: BuildFiles;
  readonly cache: BuildCache;
  readonly used: CacheUse;
  readonly workers: FileWorkers;
  /** Bound on the steps and pulls that this build does at once. */
  readonly slots: Slots;
  /** A new, empty folder that goes with the build. */
  readonly newFolder: () => Promise<string>;
}
