// Maintains a second copy of every pinned image that is not in a registry, so that its service survives the loss of one
// node. Project files go to every manager instead, and to no worker. A volume's standby gets its services' images.
// Nothing is stored: each leader derives the missing copies from the services and the nodes' reports.

import { Backoff } from "../../../proto/base/backoff.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { imageDigestOf } from "../../../proto/model/image/service-image.ts";
import { type ScarceImage, standbyImages } from "./standby-images.ts";
import { REPORTS_MS, type TransferDeps, haveAllReported, transferImage } from "./transfer.ts";
import { imageNeeds } from "../../persistence/store/image-needs.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { hasDeployer, recordDeployerUse } from "../../mechanisms/trash/deployer-disks.ts";
import { isLease } from "../../mechanisms/volumes/failover/leases.ts";

export interface ImageCopierOptions extends TransferDeps {
  readonly random: Random;
  readonly logger: Logger;
}

interface Attempts {
  readonly backoff: Backoff;
  /** By node id. */
  readonly counts: Map<string, number>;
  /** Monotonic time. */
  notBeforeMs: number;
}

/** Debounce delay. The service's own tasks often create the second copy. */
const COLLECT_MS = 500;
const COPIES_AT_ONCE = 2;
const RETRY_FIRST_MS = 2_000;
const RETRY_MAX_MS = 5 * 60_000;

export class ImageCopier {
  readonly #options: ImageCopierOptions;
  readonly #loop: WorkerLoop;
  /** By digest. Kept until the image has a second copy or is no longer needed. */
  readonly #attempts = new Map<string, Attempts>();
  /** The ids of the services to recheck, or undefined for all. */
  #serviceIds: Set<string> | undefined;

  constructor(options: ImageCopierOptions) {
    this.#options = options;
    this.#loop = new WorkerLoop(options);
  }

  /** Schedules a recheck of one service, or of all. */
  wake(serviceId?: string): void {
    const { isEmpty } = this.#options.sources.locations;
    if (serviceId === undefined || isEmpty) this.#serviceIds = undefined;
    else this.#serviceIds?.add(serviceId);
    if (!isEmpty) this.#loop.wake();
  }

  /** Runs until the signal aborts. */
  run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const reportsDueMs = clock.monotonicMs() + REPORTS_MS;
    return this.#loop.run(signal, {
      startsIdle: true,
      onCommit: (events) => {
        for (const { kind, object } of events)
          if (kind === "service") this.wake(object.id);
          else if (kind === "node" || kind === "deployment" || (kind === "volumeJob" && isLease(object))) this.wake();
      },
      step: async (stop) => {
        await clock.sleep(COLLECT_MS, stop);
        if (clock.monotonicMs() < reportsDueMs && !haveAllReported(this.#options)) {
          this.#serviceIds = undefined;
          this.#loop.wakeWithin(reportsDueMs - clock.monotonicMs());
        } else this.#startCopies();
      },
    });
  }

  #startCopies(): void {
    const { clock, random, sources } = this.#options;
    // Unfinished attempts may belong to any service, so while there are some, all services are checked.
    const scarce = this.#scarceImages(this.#attempts.size === 0 ? this.#serviceIds : undefined);
    this.#serviceIds = new Set();
    for (const digest of this.#attempts.keys()) if (!scarce.has(digest)) this.#attempts.delete(digest);
    for (const [digest, image] of scarce) {
      if (this.#loop.jobCount() >= COPIES_AT_ONCE) break;
      if (this.#loop.isRunning(digest) || sources.locations.readyNodesWith(digest, "fetching").length > 0) continue;
      const attempts = this.#attempts.get(digest) ?? {
        backoff: new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random }),
        counts: new Map<string, number>(),
        notBeforeMs: -Infinity,
      };
      if (clock.monotonicMs() < attempts.notBeforeMs) {
        this.#loop.wakeWithin(attempts.notBeforeMs - clock.monotonicMs());
        continue;
      }
      const node = this.#target(image, attempts);
      if (node === undefined) continue;
      this.#attempts.set(digest, attempts);
      attempts.counts.set(node.id, (attempts.counts.get(node.id) ?? 0) + 1);
      this.#loop.start(digest, async (stop) => {
        await this.#copy(image, node, stop);
        // Back off after a success too, because the copy counts only once the node has reported it.
        attempts.notBeforeMs = clock.monotonicMs() + attempts.backoff.nextMs();
        this.wake();
      });
    }
  }

  #scarceImages(serviceIds: ReadonlySet<string> | undefined): ReadonlyMap<string, ScarceImage> {
    const { sources, store } = this.#options;
    const scarce = new Map<string, ScarceImage>();
    const view = store.view();
    const services = serviceIds && [...serviceIds].flatMap((id) => view.services.get(id) ?? []);
    const serves = (node: NormalizedNode): boolean => sources.addressOf(node) !== undefined;
    const ready = view.nodes.all().filter((node) => node.status.state === NodeStatus_State.READY && serves(node));
    const managers = ready.filter(({ role }) => role === NodeRole.MANAGER);
    for (const { container, stack } of imageNeeds(view, services)) {
      const digest = imageDigestOf(container);
      if (digest === undefined || scarce.has(digest) || !sources.locations.isUnpublished(container)) continue;
      const holders = sources.locations.readyNodesWith(digest, "whole").filter(serves);
      const [holder, second] = holders;
      if (holder === undefined || (second !== undefined && container.files === undefined)) continue;
      const targets = (container.files === undefined ? ready : managers).filter(({ id }) =>
        holders.every((each) => each.id !== id),
      );
      const repository = repositoryOfImage(container.image);
      if (repository !== undefined && targets.length > 0)
        scarce.set(digest, { digest, repository, holder, targets, isReplica: true, stack });
    }
    for (const image of standbyImages(view, sources.locations))
      if (!scarce.has(image.digest)) scarce.set(image.digest, image);
    return scarce;
  }

  /**
   * Picks the best of the least-tried nodes. One that already runs the image is preferred, and then managers, because
   * they are already fully trusted.
   */
  #target({ digest, holder, targets }: ScarceImage, { counts }: Attempts): NormalizedNode | undefined {
    const unpacked = this.#options.sources.locations.nodesStoring(digest);
    const drawbacks = ({ description, id, role, spec }: NormalizedNode): readonly number[] =>
      [
        counts.get(id) ?? 0,
        description.diskNearlyFull,
        description.platform?.architecture !== holder.description.platform?.architecture,
        spec.availability === NodeSpec_Availability.DRAIN,
        !unpacked.some((node) => node.id === id),
        role !== NodeRole.MANAGER,
      ].map(Number);
    return targets
      .map((node) => ({ node, rank: drawbacks(node) }))
      .sort((a, b) => a.rank.map((value, at) => value - (b.rank[at] ?? 0)).find((step) => step !== 0) ?? 0)[0]?.node;
  }

  async #copy(
    { digest, isReplica, repository, stack }: ScarceImage,
    node: NormalizedNode,
    signal: AbortSignal,
  ): Promise<void> {
    const { logger, store } = this.#options;
    try {
      if (hasDeployer(store.view().users.all(), stack)) await recordDeployerUse(store, [node]);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      logger.warn("failed to record a deployer's image; retrying", { error: errorText(error) });
      return;
    }
    // A reference by digest does not move any tag on the node.
    const image = { digest, name: `${repository}@${digest}`, isReplica };
    const error = await transferImage(this.#options, { image, node }, signal);
    const fields = { image: image.name, node: nodeName(node) };
    const what = isReplica ? "an image that is not in a registry to a second node" : "an image to a volume's standby";
    if (error === "") logger.info(`copied ${what}`, fields);
    else logger.warn(`failed to copy ${what}; retrying`, { ...fields, error });
  }
}
