// This node's part in automatic failover: it holds the leases of its homes, and grants those of its replicas. Most of the
// code is loaded with the first lease.

import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import type { Socket } from "node:net";
import { bootTimeMs, openCgroups, removeEmptyFence } from "../../../native/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import type { UnfenceVolumeRequest } from "../../../proto/gen/local.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { DISARM_MS } from "../../../proto/model/volume/lease.ts";
import { failsOver } from "../../../proto/model/volume/sized.ts";
import { LeaseGrantor } from "./grantor.ts";
import type { LeaseHolder } from "./holder.ts";
import type { ImagePort } from "./keeper/types.ts";
import { SessionLeader } from "./leader.ts";
import { type LeasesOptions, cgroupOf, leasePaths } from "./paths.ts";
import type { LeaseService } from "./service.ts";

const POLL_MS = 100;
/** How long a standby that shuts down stays for its homes to disarm. They would freeze if it took the quorum along. */
const RELEASE_MS = 3_000;
const ADDRESSES_MAX = 1_024;

export class VolumeLeases {
  readonly grantor: LeaseGrantor;
  readonly leader: SessionLeader;
  readonly #options: LeasesOptions;
  /** By node ID. */
  readonly #addresses = new BoundedMap<string, ImagePort>(ADDRESSES_MAX);
  #loading: Promise<LeaseService> | undefined;
  #service: LeaseService | undefined;

  constructor(options: LeasesOptions) {
    this.#options = options;
    this.grantor = new LeaseGrantor(options.clock);
    this.leader = new SessionLeader(options.isMember);
  }

  /** Takes over the leases of an earlier daemon. Call it before any container is created. */
  async open(): Promise<void> {
    const { keeperDir, recordsDir } = leasePaths(this.#options);
    if (existsSync(keeperDir) || (await readdir(recordsDir).catch(unlessMissing))?.length) await this.load();
  }

  load(): Promise<LeaseService> {
    const { grantor, leader } = this;
    const addressOf = (nodeId: string): ImagePort | undefined => this.#addresses.get(nodeId);
    const options = { ...this.#options, ...leasePaths(this.#options), addressOf, grantor, leader };
    return (this.#loading ??= import("./service.ts").then(
      async ({ LeaseService }) => (this.#service = await LeaseService.open(options)),
    ));
  }

  /** Whether this node is the home under this lease, which the leader may have as armed. */
  holds(leaseId: string): boolean {
    return this.#holders.some(({ lease }) => lease?.id === leaseId);
  }

  noteAddress(nodeId: string, address: ImagePort): void {
    this.#addresses.set(nodeId, address);
  }

  /** Takes a connection to the image port if it is for the keeper, and otherwise calls `serve`. */
  route(socket: Socket, serve: () => void, tunnel?: ImagePort["tunnel"]): void {
    if (this.#service === undefined) serve();
    else this.#service.keeper.route(socket, serve, tunnel);
  }

  /**
   * Returns the cgroup parent of a container that must run in a fence. Any other lease that it would evade is disarmed.
   * The container must already hold its volumes, which keeps those from being armed meanwhile.
   */
  async admit(
    { hasOwnCgroup, mounts }: { readonly hasOwnCgroup: boolean; readonly mounts: readonly Mount[] },
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const homes = this.#service?.homes;
    const written = mounts.filter(({ readOnly, type }) => type === Mount_Type.VOLUME && !readOnly);
    const names = written.flatMap((mount) => (failsOver(mount) || homes?.holding(mount.source) ? mount.source : []));
    const fenced = hasOwnCgroup ? undefined : names[0];
    const end = { reason: "a container that the guard cannot freeze has mounted the volume", planned: false };
    // The keeper must know of a writer before it starts, because the daemon may stall then.
    if (names.some((name) => homes?.holding(name)?.lease?.isShort === true)) this.#service?.publish();
    for (const name of names) {
      const isReady = await this.#inTime(async (soon) => {
        const holder = homes?.holding(name);
        if (fenced === undefined || holder !== homes?.holding(fenced)) await holder?.disarm(end, soon);
        while (homes?.isFrozen(name) === true) await this.#options.clock.sleep(POLL_MS, soon);
      }, signal);
      if (!isReady)
        throw unavailable(
          `volume ${name} may fail over, and no leader has confirmed that this copy is still the current one: restore the connection to a majority of the managers`,
        );
    }
    return fenced === undefined ? undefined : cgroupOf(this.#options, fenced);
  }

  /** Call this when a container has left the cgroup parent that `admit` returned. */
  release(cgroupParent: string, signal: AbortSignal): Promise<void> {
    return removeEmptyFence(openCgroups(), cgroupParent, signal);
  }

  /** Ends the protection of all homes on purpose. The wait has a limit. */
  disarmAll(reason: string): Promise<void> {
    return this.#disarm(this.#holders, reason);
  }

  /** Before the daemon stops, which must neither freeze a volume nor cause a failover. Short leases continue. */
  async stop(): Promise<void> {
    await this.#service?.stop();
    const long = this.#holders.filter(({ lease }) => lease?.isShort !== true);
    await this.#disarm(long, "the home's daemon is stopping");
  }

  /** After the writers have stopped: gives the standby of a lease that is still armed time to fetch their last writes. */
  async flush(): Promise<void> {
    const stoppedMs = bootTimeMs();
    for (const holder of this.#holders) holder.flush(stoppedMs);
    await this.#inTime(async (soon) => {
      if (this.#service?.isGranting === true) await this.#options.clock.sleep(RELEASE_MS, soon);
      while (this.#holders.some((holder) => holder.mayLose(stoppedMs))) await this.#options.clock.sleep(POLL_MS, soon);
    });
  }

  async unfence(request: UnfenceVolumeRequest): Promise<void> {
    (await this.load()).homes.unfence(request);
  }

  get #holders(): readonly LeaseHolder[] {
    return this.#service?.homes.holders ?? [];
  }

  async #disarm(holders: readonly LeaseHolder[], reason: string): Promise<void> {
    const { logger } = this.#options;
    this.#service?.homes.suspend(reason);
    const disarmed = holders.map(async (holder) => {
      const volume = holder.lease?.volume ?? "";
      if (await this.#inTime((soon) => holder.disarm({ reason, planned: true }, soon))) return;
      logger.warn("no leader has disarmed a volume's lease; its writers will freeze, and it may fail over", { volume });
    });
    await Promise.all(disarmed);
  }

  /** Returns false if the wait outlasts the time that finding a leader can take. */
  async #inTime(wait: (signal: AbortSignal) => Promise<void>, parent = new AbortController().signal): Promise<boolean> {
    const deadline = { clock: this.#options.clock, ms: DISARM_MS, what: "asking the leader", parent };
    try {
      await withDeadline(deadline, wait);
      return true;
    } catch (error) {
      if (parent.aborted || !isSwarmError(error, "DeadlineExceeded")) throw error;
      return false;
    }
  }
}
