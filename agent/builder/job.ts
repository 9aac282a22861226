// The builder's dependencies, and the state shared within one build.

import type { FileWorkers, StorageDriver } from "../../native/index.ts";
import type { Random } from "../../proto/base/random.ts";
import type { Semaphore } from "../../proto/base/semaphore.ts";
import type { ContainerEngine } from "../engine/engine.ts";
import type { CallLeader } from "../image/peers/tracker-client.ts";
import type { LayerPins } from "../image/store/build-store.ts";
import type { Registries } from "../image/content.ts";
import type { ImageStore } from "../image/store/image-store.ts";
import type { Platform } from "../image/platform.ts";
import type { ImageProviderOptions } from "../image/provide.ts";
import type { TransfersOptions } from "../image/transfer/transfers.ts";
import type { BuildCache, CacheOptions, CacheUse } from "./cache/cache.ts";
import type { Preview } from "./preview.ts";
import type { Progress } from "./progress.ts";
import type { BuildFiles, BuildRequest } from "./types.ts";
import type { WorkGroup } from "./work.ts";

export interface BuilderOptions extends Omit<CacheOptions, "store"> {
  /** `<run>/build`, for secrets and sockets. */
  readonly runDir: string;
  /** Defaults to overlay2. */
  readonly storage?: StorageDriver | undefined;
  readonly images: Pick<ImageStore, "building"> & TransfersOptions["images"];
  readonly engine: Pick<ContainerEngine, "create" | "events" | "idMapFor" | "lend">;
  readonly registries: Registries;
  readonly loginsFor: ImageProviderOptions["loginsFor"];
  readonly hostPlatform: Platform;
  readonly random: Random;
  readonly cgroupParent: string;
  readonly callLeader: CallLeader;
}

export interface Job extends BuilderOptions, WorkGroup {
  readonly request: BuildRequest;
  readonly preview: Preview | undefined;
  readonly progress: Progress;
  readonly pins: LayerPins;
  readonly files: BuildFiles;
  readonly cache: BuildCache;
  readonly used: CacheUse;
  readonly workers: FileWorkers;
  /** Limits the concurrent steps and pulls of this build. */
  readonly slots: Semaphore;
  /** Creates an empty directory that is removed when the build ends. */
  readonly newDirectory: () => Promise<string>;
}
