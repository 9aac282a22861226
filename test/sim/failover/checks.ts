// Checks, in real time and after every event, that one node accepts writes, and that a failover loses no more than the
// service allows and takes all volumes of a group from the same point in time.

import { isExpireJob } from "../../../manager/mechanisms/volumes/failover/expiry.ts";
import { leasedNames } from "../../../manager/mechanisms/volumes/failover/leases.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { defined } from "../../../proto/base/assert.ts";
import { epochOf, awaitsPromotion } from "../../../proto/model/volume/epoch.ts";
import type { WorkloadDeps } from "../workload.ts";
import type { Host } from "./host.ts";
import { VOLUME, armedIn, homeIn } from "./world.ts";

interface Failover {
  readonly fromId: string;
  readonly to: Host;
  /** By volume name. */
  readonly epochs: ReadonlyMap<string, number>;
  readonly maxLossMs: number;
  isPromoted?: true;
  /** The volume that was promoted first. Its activation may be interrupted, and start again from a later snapshot. */
  first?: { readonly name: string; readonly snapshotMs: number };
}

export class FailoverChecks {
  readonly situations: Record<
    "automatic failovers" | "manual failovers" | "checked promotions" | "service updates",
    number
  > = {
    "automatic failovers": 0,
    "manual failovers": 0,
    "checked promotions": 0,
    "service updates": 0,
  };
  /** An operator has done something that is documented to risk two writers. */
  isExcused = false;
  /** The highest so far. */
  version = 0;
  epoch = 0;
  /** As of the latest commit. */
  homeId = "";
  armedStandbyId: string | undefined;
  /** The names of the armed lease's volumes. */
  leased: readonly string[] = [];
  isExpiring = false;
  serviceCount = 0;
  readonly #deps: WorkloadDeps;
  readonly #workers: ReadonlyMap<string, Host>;
  /** By node ID, when it last accepted writes. */
  readonly #wroteMs = new Map<string, number>();
  /** The failover that made the current home. */
  #failover: Failover | undefined;
  #failedOverAtMs: readonly (number | undefined)[] = [];

  constructor(deps: WorkloadDeps, workers: ReadonlyMap<string, Host>) {
    this.#deps = deps;
    this.#workers = workers;
  }

  look(view: ReadTx): void {
    const home = homeIn(view);
    if (view.version <= this.version || home === undefined) return;
    if (home.nodeId !== this.homeId) this.#failover = undefined;
    const times = view.volumes.byName(VOLUME).flatMap(({ lostWrites }) => lostWrites?.failedOverAtMs ?? []);
    const epoch = epochOf(home);
    // The source of an undone move may have become a replica, but loses nothing.
    if (epoch > this.epoch && awaitsPromotion(home) && home.undoneEpoch === undefined) {
      const kind = times.every((ms) => this.#failedOverAtMs.includes(ms)) ? "manual" : "automatic";
      const option = view.services.all()[0]?.spec.task.container.mounts[0]?.volumeOptions["failover-max-loss"];
      const maxLossMs = kind === "manual" ? Infinity : Number.parseInt(option ?? "0", 10) * 1_000;
      this.#deps.trace(`${kind} failover from ${this.homeId} to ${home.nodeId}`);
      this.situations[`${kind} failovers`] += 1;
      const homes = view.volumes.all().filter(({ homeOf }) => homeOf.length > 0);
      const left = homes.find((each) => each.nodeId !== home.nodeId || !awaitsPromotion(each));
      if (left !== undefined && this.leased.length > 0) this.#deps.fail(`a failover leaves volume ${left.name} behind`);
      if (kind === "manual" && home.nodeId !== this.armedStandbyId) this.isExcused = true;
      else
        this.#failover = {
          fromId: this.homeId,
          to: defined(this.#workers.get(home.nodeId), "the host"),
          epochs: new Map(homes.map((each) => [each.name, epochOf(each)])),
          maxLossMs,
        };
    }
    this.#failedOverAtMs = times;
    this.version = view.version;
    this.epoch = Math.max(this.epoch, epoch);
    this.homeId = home.nodeId;
    const lease = armedIn(view);
    this.armedStandbyId = lease?.nodeId;
    this.leased = lease === undefined ? [] : leasedNames(lease);
    this.isExpiring = view.volumeJobs.all().some(isExpireJob);
    this.serviceCount = view.services.all().filter(({ pendingDelete }) => !pendingDelete).length;
  }

  activated(name: string, epoch: number): void {
    if (this.#failover?.epochs.get(name) !== epoch) return;
    const { fromId, maxLossMs, to } = this.#failover;
    const snapshotMs = to.snapshotTimes.get(name) ?? 0;
    if ((this.#failover.first?.name ?? name) === name) this.#failover.first = { name, snapshotMs };
    if (this.#failover.first?.snapshotMs !== snapshotMs && maxLossMs < Infinity)
      this.#deps.fail(`volume ${name} is promoted from another point in time than the rest of its group`);
    const lostMs = Math.round((this.#wroteMs.get(fromId) ?? 0) - snapshotMs);
    this.#failover.isPromoted = true;
    this.situations["checked promotions"] += 1;
    this.#deps.trace(`${to.id} is promoted without the last ${lostMs} ms`);
    if (lostMs > maxLossMs) this.#deps.fail(`a failover loses ${lostMs} ms of writes, and may lose ${maxLossMs}`);
  }

  afterEvent(): void {
    const { fail, scheduler } = this.#deps;
    const writers = [...this.#workers.values()].filter((host) => host.acceptsWrites).map(({ id }) => id);
    for (const id of writers) this.#wroteMs.set(id, scheduler.nowMs);
    if (writers.length > 1 && !this.isExcused) fail(`${writers.join(" and ")} both accept writes`);
    if (this.#failover?.isPromoted && writers.includes(this.#failover.fromId))
      fail(`${this.#failover.fromId} accepts writes after its standby was promoted`);
  }
}
