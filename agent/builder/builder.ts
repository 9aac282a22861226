// Builds images from Dockerfiles: parses the file, plans the build (plan/), builds the stages (solve/, run/, copy/)
// using the cache (cache/), and exports the result. Releases all of a build's resources, however it ends.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { FileWorkers, removeTree } from "../../native/index.ts";
import { type ChildAbort, abortable, childSignal, withDeadline } from "../../proto/base/abort.ts";
import { BoundedMap } from "../../proto/base/bounded-map.ts";
import { cached } from "../../proto/base/cached.ts";
import { wrapDiskFullError } from "../../proto/base/disk-full.ts";
import { firstError, invalid, unavailable } from "../../proto/base/errors.ts";
import { Semaphore } from "../../proto/base/semaphore.ts";
import { httpHostsOf } from "../../proto/model/image/build-fetch.ts";
import { longId } from "../engine/deps.ts";
import { type TargetPlatform, platformText } from "../image/platform.ts";
import { isNodeLocal } from "../image/registry/address-rule.ts";
import type { PinnedImage } from "../image/store/build-store.ts";
import { parseNewTag } from "../image/store/naming.ts";
import { BuildCache } from "./cache/cache.ts";
import { mountKey, recordKey } from "./cache/keys.ts";
import { importCaches } from "./cache/remote.ts";
import { openBuildFiles } from "./copy/files.ts";
import { CopyWorkers } from "./copy/thread.ts";
import type { Blame } from "./error.ts";
import type { BuilderOptions, Job } from "./job.ts";
import { Planner } from "./plan/planner.ts";
import { readTargets } from "./plan/platforms.ts";
import type { BaseImage, Plan } from "./plan/types.ts";
import { Preview } from "./preview.ts";
import { Progress } from "./progress.ts";
import { checkAllowed } from "./run/run.ts";
import { UserCgroups } from "./share/cgroups.ts";
import { BuildQueue } from "./share/queue.ts";
import { takeSlot } from "./share/slot.ts";
import { baseImage } from "./solve/bases.ts";
import { type Definition, loadContext, loadDefinition } from "./solve/contexts.ts";
import { exportBuild } from "./solve/export.ts";
import { pushTags } from "./solve/push.ts";
import { Results } from "./solve/results.ts";
import { Solver } from "./solve/solver.ts";
import type { BuildRequest, BuildResult, Builder, CachePruneOptions, CacheRecord, RemovedBuild } from "./types.ts";
import { withWorkGroup } from "./work.ts";

const PREVIEWS_MAX = 256;
const STEPS_MAX = 8;
const CLOSE_MS = 10_000;

export class ImageBuilder implements Builder {
  readonly #options: BuilderOptions;
  readonly #cache: BuildCache;
  readonly #workers: FileWorkers;
  readonly #copiers: CopyWorkers;
  readonly #running = new Map<ChildAbort, Promise<BuildResult>>();
  readonly #queue = new BuildQueue();
  readonly #cgroups: UserCgroups;
  readonly #previews = new BoundedMap<string, readonly PinnedImage[]>(PREVIEWS_MAX);

  constructor(options: BuilderOptions) {
    this.#options = options;
    this.#cache = new BuildCache({ ...options, store: options.images.building });
    this.#cgroups = new UserCgroups(options);
    this.#workers = new FileWorkers(options);
    this.#copiers = new CopyWorkers(options);
  }

  async build(request: BuildRequest, signal: AbortSignal): Promise<BuildResult> {
    const tags = request.output.kind === "image" ? [...new Set(request.output.tags.map(parseNewTag))] : [];
    // Fail before any step runs. The export checks again.
    await request.restriction?.images.claimEverywhere(tags, signal);
    const stop = childSignal(signal);
    const building = this.#withJob(request, stop.signal, (job) => build(job, tags));
    this.#running.set(stop, building);
    try {
      return await building;
    } catch (error) {
      throw wrapDiskFullError(firstError(error), this.#options.dir);
    } finally {
      stop.release();
      this.#running.delete(stop);
    }
  }

  async close(): Promise<void> {
    const { clock, logger, records } = this.#options;
    for (const stop of this.#running.keys()) stop.abort(unavailable("the daemon is shutting down"));
    const ended = Promise.allSettled(this.#running.values());
    await withDeadline({ clock, ms: CLOSE_MS, what: "stopping builds" }, (signal) => abortable(ended, signal)).catch(
      () => logger.warn("builds did not stop in time and will be cleaned up at the next start"),
    );
    await records.save();
  }

  cacheRecords(): Promise<readonly CacheRecord[]> {
    return this.#cache.measured().then(() => this.#cache.list());
  }

  prune(options: CachePruneOptions): Promise<readonly CacheRecord[]> {
    return this.#cache.measured().then(() => this.#cache.prune(options));
  }

  forget(images: readonly RemovedBuild[]): Promise<void> {
    return this.#cache.forget(images);
  }

  async #withJob<T>(given: BuildRequest, signal: AbortSignal, action: (job: Job) => Promise<T>): Promise<T> {
    const { clock, images, logger, random } = this.#options;
    const id = longId(random);
    const dir = join(this.#options.dir, "tmp", id.slice(0, 16));
    const workers = this.#workers;
    await using held = new AsyncDisposableStack();
    held.use(await takeSlot({ ...this.#options, queue: this.#queue }, given, signal));
    const request = await this.#cgroups.confine(given, held);
    const planId = request.output.kind === "image" ? request.output.planId : undefined;
    const used = held.use(this.#cache.use());
    const pins = held.use(await images.building.openPins(signal));
    held.defer(() => removeTree(dir));
    const { restriction } = request;
    const forbids = restriction === undefined ? undefined : isNodeLocal;
    const { entitlements = [], network } = request.run ?? {};
    const checks = {
      isLocal: network === "host" || entitlements.includes("network.host") ? undefined : isNodeLocal,
      httpHosts: httpHostsOf(request.args),
    };
    const files = held.use(
      openBuildFiles({ ...request, dir: join(dir, "files"), workers: this.#copiers, clock, logger, forbids, checks }),
    );
    let dirs = 0;
    const newDirectory = async (): Promise<string> => {
      const path = join(dir, String(dirs++));
      await mkdir(path, { recursive: true, mode: 0o700 });
      return path;
    };
    const deps = {
      ...this.#options,
      registries: restriction?.images.registries ?? this.#options.registries,
      request,
      preview: planId === undefined ? undefined : new Preview(this.#previews, recordKey(request, planId)),
      used,
      pins,
      files,
      workers,
      newDirectory,
      cache: this.#cache,
      slots: new Semaphore(STEPS_MAX),
    };
    return await withWorkGroup(signal, (work) =>
      action({ ...deps, ...work, progress: new Progress(request.progress, id, work.signal) }),
    );
  }
}

async function build(job: Job, tags: readonly string[]): Promise<BuildResult> {
  const { output, platform = "" } = job.request;
  const targets = readTargets(platform, job.hostPlatform);
  const isMultiPlatform = targets.length > 1;
  if (isMultiPlatform && output.kind === "files")
    throw invalid("files can be exported for only one platform at a time: run one build per platform");
  const definition = await loadDefinition(job);
  const plans = await planAll(job, definition, targets);
  if (output.kind === "check") return { tags, imageId: "" };
  for (const plan of plans) await prepareRuns(job, plan, definition.blame);
  const results = new Results(job, await importCaches(job, targets));
  const context = job.once((name: string) => loadContext(job, { definition, plans }, name));
  const solved = await Promise.all(
    plans.map(async (plan) => ({
      plan,
      state: await job.spawn(() => new Solver(job, { definition, plan, results, context, isMultiPlatform }).solve()),
    })),
  );
  const exported = await exportBuild(job, { solved, results, tags });
  const pushes = output.kind === "image" && output.pushes === true;
  return { ...exported, tags, pushedDigest: pushes ? await pushTags(job, { id: exported.imageId, tags }) : undefined };
}

/** The plans share their base images, so that a stage for the build platform is the same in all of them. */
function planAll(job: Job, definition: Definition, targets: readonly TargetPlatform[]): Promise<readonly Plan[]> {
  const images = new Map<string, Promise<BaseImage>>();
  const image = (ref: string, platform: TargetPlatform): Promise<BaseImage> =>
    cached(images, `${platformText(platform)} ${ref}`, () => baseImage(job, ref, platform));
  let dateS: Promise<number | undefined> | undefined;
  const contextDateS = (): Promise<number | undefined> =>
    (dateS ??= job.progress.internal("[internal] resolve main build context metadata", ({ report }) =>
      definition.context.dateS(report, job.signal),
    ));
  return Promise.all(
    targets.map((targetPlatform) =>
      job.spawn(() => new Planner({ ...job, ...definition, targetPlatform, contextDateS, image, work: job }).plan()),
    ),
  );
}

/** Checks entitlements before any step runs, and empties the cache mounts of stages that ignore the cache. */
async function prepareRuns({ cache, preview, request }: Job, { stages }: Plan, blame: Blame): Promise<void> {
  const emptied = new Set<string>();
  for (const { ignoresCache, steps } of stages) {
    for (const { action, ...step } of steps) {
      if (action?.kind !== "run") continue;
      await blame(step, () => checkAllowed(action, request.run));
      for (const mount of action.mounts)
        if (ignoresCache && mount.kind === "cache") emptied.add(mountKey(request, mount));
    }
  }
  if (emptied.size > 0 && preview === undefined) await cache.prune({ all: true, matches: ({ id }) => emptied.has(id) });
}
