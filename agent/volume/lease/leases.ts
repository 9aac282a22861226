// This node's part in automatic failover: it holds the leases of its homes, and grants those of its replicas.
// Invariant: while a volume has a lease, every container that can write to it is in the volume's fence.

import { join } from "node:path";
import { FENCE_PREFIX, Fence, bootTimeMs, openCgroups, removeEmptyFence } from "../../../native/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { UnfenceVolumeRequest } from "../../../proto/gen/local.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import { DISARM_MS, REARM_MS } from "../../../proto/model/volume/lease.ts";
import { failsOver } from "../../../proto/model/volume/sized.ts";
import type { LocalVolumes } from "../local.ts";
import { copyOf } from "../record.ts";
import { LeaseGrantor } from "./grantor.ts";
import { FenceGuard, type SetRefusing } from "./guard.ts";
import { LeaseHolder } from "./holder.ts";
import { SessionLeader } from "./leader.ts";
import { leaseRecord, readLeases } from "./records.ts";
import type { Lease } from "./types.ts";

const POLL_MS = 100;

export interface LeasesOptions {
  readonly volumes: Pick<LocalVolumes, "get" | "named" | "writersOf">;
  readonly setRefusing: SetRefusing;
  readonly isMember: () => boolean;
  readonly stateDir: string;
  readonly runDir: string;
  readonly cgroupParent: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

interface Home {
  readonly holder: LeaseHolder;
  readonly fence: Fence;
}

export class VolumeLeases {
  readonly grantor: LeaseGrantor;
  readonly leader: SessionLeader;
  readonly #options: LeasesOptions;
  readonly #dir: string;
  /** By volume name. */
  readonly #homes = new Map<string, Home>();
  #stop = { reason: "", untilMs: -Infinity };

  constructor(options: LeasesOptions) {
    this.#options = options;
    this.#dir = join(options.stateDir, "leases");
    this.grantor = new LeaseGrantor(options.clock);
    this.leader = new SessionLeader(options.isMember);
  }

  /** Guards and disarms the leases of an earlier daemon. Call it before any container is created. */
  async open(): Promise<void> {
    for (const lease of await readLeases(this.#dir)) this.#add(lease.volume, lease);
  }

  /** Whether this node is the home under this lease, which the leader may have as armed. */
  holds(leaseId: string): boolean {
    return this.#homes.values().some(({ holder }) => holder.lease?.id === leaseId);
  }

  holderOf(volume: string): LeaseHolder {
    return (this.#homes.get(volume) ?? this.#add(volume)).holder;
  }

  /**
   * Returns the cgroup parent of a container that must run in a fence. Any other lease that it would evade is disarmed.
   * The container must already hold its volumes, which keeps those from being armed meanwhile.
   */
  async admit(
    { hasOwnCgroup, mounts }: { readonly hasOwnCgroup: boolean; readonly mounts: readonly Mount[] },
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const written = mounts.filter(({ readOnly, type }) => type === Mount_Type.VOLUME && !readOnly);
    const names = written.flatMap((mount) => (failsOver(mount) || this.#held(mount.source) ? mount.source : []));
    const fenced = hasOwnCgroup ? undefined : names[0];
    const end = { reason: "a container that the guard cannot freeze has mounted the volume", planned: false };
    for (const name of names) {
      const isReady = await this.#inTime(async (soon) => {
        if (name !== fenced) await this.#held(name)?.holder.disarm(end, soon);
        while (this.#held(name)?.fence.isExpired === true) await this.#options.clock.sleep(POLL_MS, soon);
      }, signal);
      if (!isReady)
        throw unavailable(
          `volume ${name} may fail over, and no leader has confirmed that this copy is still the current one: restore the connection to a majority of the managers`,
        );
    }
    return fenced === undefined ? undefined : this.#cgroupOf(fenced);
  }

  /** Call this when a container has left the cgroup parent that `admit` returned. */
  release(cgroupParent: string, signal: AbortSignal): Promise<void> {
    return removeEmptyFence(openCgroups(), cgroupParent, signal);
  }

  /** Before a planned stop, which must neither freeze a volume nor cause a failover. The wait has a limit. */
  async disarmAll(reason: string): Promise<void> {
    const { clock, logger } = this.#options;
    this.#stop = { reason, untilMs: clock.monotonicMs() + REARM_MS };
    const disarmed = [...this.#homes].map(async ([volume, { holder }]) => {
      if (await this.#inTime((soon) => holder.disarm({ reason, planned: true }, soon))) return;
      logger.warn("no leader has disarmed a volume's lease; its writers will freeze, and it may fail over", { volume });
    });
    await Promise.all(disarmed);
  }

  /** After the writers have stopped: gives the standby of a lease that is still armed time to fetch their last writes. */
  async flush(): Promise<void> {
    const stoppedMs = bootTimeMs();
    await this.#inTime(async (soon) => {
      while (this.#homes.values().some(({ holder }) => holder.mayLose(stoppedMs)))
        await this.#options.clock.sleep(POLL_MS, soon);
    });
  }

  unfence({ force, name }: UnfenceVolumeRequest): void {
    const { logger, volumes } = this.#options;
    const { state } = copyOf(volumes.get(name));
    const home = this.#held(name);
    if (state !== "active" || home?.holder.isReplaced === true)
      throw preconditionError(`this node is not the home of volume ${name}: run the command on its home`);
    if (home?.fence.isExpired !== true) throw preconditionError(`volume ${name} is not frozen on this node`);
    if (!force)
      throw preconditionError(
        `the standby of volume ${name} (node ${home.holder.lease?.standbyNodeId}) may have taken over, and two copies would then accept writes: make sure that it is off, then add --force`,
      );
    home.holder.unfence();
    logger.warn("an operator has unfenced a volume", { volume: name });
  }

  #held(volume: string): Home | undefined {
    const home = this.#homes.get(volume);
    return home?.holder.lease === undefined ? undefined : home;
  }

  #cgroupOf(volume: string): string {
    return `${this.#options.cgroupParent}/${FENCE_PREFIX}${keyOf(volume)}`;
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

  #add(volume: string, found?: Lease): Home {
    const { clock, logger, random, runDir, setRefusing, volumes } = this.#options;
    const isActive = (name: string): boolean =>
      volumes.named().some((record) => record.name === name && copyOf(record).state === "active");
    for (const name of this.#homes.keys()) if (!this.#held(name) && !isActive(name)) this.#homes.delete(name);
    const key = keyOf(volume);
    const dir = join(runDir, "guards", key);
    const fence = new Fence({ cgroups: openCgroups(), path: this.#cgroupOf(volume), dir, clock });
    fence.adopt();
    const deps = {
      guard: new FenceGuard({ volume, fence, setRefusing, clock, logger }),
      record: leaseRecord({ dir: this.#dir, key }),
      leader: this.leader,
      obstacle: () => this.#obstacle(volume, fence),
      isWritable: () => isActive(volume) || volumes.writersOf(volume).length > 0,
      bootMs: bootTimeMs,
      clockId: newId(random),
      // It must still disarm while the daemon stops.
      signal: new AbortController().signal,
    };
    const home = { fence, holder: new LeaseHolder({ ...deps, clock, logger }, found) };
    this.#homes.set(volume, home);
    return home;
  }

  #obstacle(volume: string, fence: Fence): string | undefined {
    const { clock, volumes } = this.#options;
    if (clock.monotonicMs() < this.#stop.untilMs) return this.#stop.reason;
    const fenced = fence.members().map(({ id }) => id);
    const other = volumes.writersOf(volume).find(({ containerId }) => !fenced.includes(containerId));
    return other && `the guard cannot freeze ${other.task}; stop it, or mount the volume read-only there`;
  }
}

/** Volume names can be too long for a file name with a suffix. */
function keyOf(volume: string): string {
  return sha256Hex(volume).slice(0, 24);
}
