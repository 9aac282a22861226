// The leases of this node's homes, and their fences.
// Invariant: a volume is in at most one lease that is held, and then every container that can write to it is in the fence
// of one of that lease's volumes.

import { join } from "node:path";
import { Fence, bootTimeMs, openCgroups } from "../../../native/index.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { UnfenceVolumeRequest } from "../../../proto/gen/local.ts";
import { newId } from "../../../proto/model/ids.ts";
import { REARM_MS } from "../../../proto/model/volume/lease.ts";
import { copyOf } from "../record.ts";
import { FenceGuard, groupGuard } from "./guard.ts";
import { type HolderDeps, LeaseHolder, REPLACED } from "./holder.ts";
import { fileBoard, termPath } from "./keeper/files.ts";
import { type LeasePaths, type LeasesOptions, cgroupOf, keyOf } from "./paths.ts";
import { leaseRecord } from "./records.ts";
import { type Guard, type Lease, volumesOf } from "./types.ts";

type HomesOptions = LeasePaths & LeasesOptions & Pick<HolderDeps, "leader" | "publish">;

export class Homes {
  readonly #options: HomesOptions;
  /** By the name of the lease's first volume. */
  readonly #holders = new Map<string, LeaseHolder>();
  #stop = { reason: "", untilMs: -Infinity };

  constructor(options: HomesOptions) {
    this.#options = options;
  }

  get holders(): readonly LeaseHolder[] {
    return [...this.#holders.values()];
  }

  /** For the leases that start with this volume. `found` is one that an earlier daemon left on disk. */
  holderOf(volume: string, found?: Lease): LeaseHolder {
    return this.#holders.get(volume) ?? this.#add(volume, found);
  }

  /** The holder whose lease covers the volume. */
  holding(volume: string): LeaseHolder | undefined {
    return this.holders.find(({ lease }) => lease !== undefined && volumesOf(lease).includes(volume));
  }

  isFrozen(volume: string): boolean {
    return this.holding(volume) !== undefined && this.#fenceOf(volume).isExpired;
  }

  /** Arms nothing for a while. */
  suspend(reason: string): void {
    this.#stop = { reason, untilMs: this.#options.clock.monotonicMs() + REARM_MS };
  }

  unfence({ force, name }: UnfenceVolumeRequest): void {
    const { logger, volumes } = this.#options;
    const { state } = copyOf(volumes.get(name));
    const holder = this.holding(name);
    if (state !== "active" || holder?.isReplaced === true)
      throw preconditionError(`this node is not the home of volume ${name}: run the command on its home`);
    if (holder === undefined || !this.isFrozen(name))
      throw preconditionError(`volume ${name} is not frozen on this node`);
    if (!force)
      throw preconditionError(
        `the standby of volume ${name} (node ${holder.lease?.standbyNodeId}) may have taken over, and two copies would then accept writes: make sure that it is off, then add --force`,
      );
    holder.unfence();
    logger.warn("an operator has unfenced a volume", { volume: name });
  }

  #add(volume: string, found?: Lease): LeaseHolder {
    const { clock, keeperDir, leader, logger, publish, random, recordsDir, volumes } = this.#options;
    const isActive = (name: string): boolean =>
      volumes.named().some((record) => record.name === name && copyOf(record).state === "active");
    const hasWriters = (name: string): boolean => volumes.writersOf(name).length > 0;
    for (const [name, holder] of this.#holders) if (holder.isIdle && !isActive(name)) this.#holders.delete(name);
    const board = fileBoard(keeperDir);
    const deps = {
      guardOf: (lease: Lease) => groupGuard(volumesOf(lease).map((name) => this.#guardOf(name))),
      record: leaseRecord({ dir: recordsDir, key: keyOf(volume) }),
      obstacle: (lease: Lease) => this.#obstacle(lease),
      isWritable: (name: string) => isActive(name) || hasWriters(name),
      termOf: (leaseId: string) => board.term(leaseId).read(),
      bootMs: bootTimeMs,
      clockId: newId(random),
      // It must still disarm while the daemon stops.
      signal: new AbortController().signal,
    };
    const holder = new LeaseHolder({ ...deps, hasWriters, leader, publish, clock, logger }, found);
    this.#holders.set(volume, holder);
    return holder;
  }

  #fenceOf(volume: string): Fence {
    const { clock, runDir } = this.#options;
    const dir = join(runDir, "guards", keyOf(volume));
    return new Fence({ cgroups: openCgroups(), path: cgroupOf(this.#options, volume), dir, clock });
  }

  #guardOf(volume: string): Guard {
    const { clock, keeperDir, logger, setRefusing } = this.#options;
    const fence = this.#fenceOf(volume);
    fence.adopt();
    return new FenceGuard({ volume, fence, termPath: (id) => termPath(keeperDir, id), setRefusing, clock, logger });
  }

  /** Also ends the leases that this one replaces after a change of the group. */
  #obstacle(lease: Lease): string | undefined {
    const { clock, volumes } = this.#options;
    if (clock.monotonicMs() < this.#stop.untilMs) return this.#stop.reason;
    const names = volumesOf(lease);
    const earlier = names.flatMap((name) => this.holding(name) ?? []);
    for (const holder of earlier) holder.end(REPLACED);
    if (earlier.length > 0) return "the home is disarming an earlier lease";
    const fenced = names.flatMap((name) => this.#fenceOf(name).members()).map(({ id }) => id);
    const writers = names.flatMap((name) => volumes.writersOf(name));
    const other = writers.find(({ containerId }) => !fenced.includes(containerId));
    return other && `the guard cannot freeze ${other.task}; stop it, or mount the volume read-only there`;
  }
}
