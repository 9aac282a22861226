// What operators do in a run with backups. Everything goes through the leader's API.

import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { copyId } from "../../../manager/mechanisms/volumes/copies.ts";
import { defined } from "../../../proto/base/assert.ts";
import type { Random } from "../../../proto/base/random.ts";
import { VolumeRestore_Phase as Phase } from "../../../proto/gen/backups.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { WORKERS } from "../initial-objects.ts";
import { DESTINATION, LOST_VOLUME, SERVICES, scheduleOf } from "./initial-state.ts";
import type { BackupWorld } from "./world.ts";
import { backupsItems } from "../../../manager/mechanisms/trash/backups.ts";
import { RestoreTrashRequest } from "../../../proto/gen/trash-control.ts";
import { recoveryOf } from "../../../proto/model/recovery.ts";
import { FELL_SILENT } from "../../../manager/mechanisms/volumes/backups/restore-install.ts";

const VOLUMES = ["data", "slot-2", "slot-1"];
/** From then on the last volume keeps its data, so that retention runs beside its earlier series. */
const STEADY_FROM_MS = 90_000;

interface Leader {
  readonly control: ClusterControl;
  readonly view: ReadTx;
}

export class BackupCommands {
  readonly #world: BackupWorld;
  readonly #random: Random;

  constructor(world: BackupWorld) {
    this.#world = world;
    this.#random = world.fork();
  }

  /** Runs one random command. Throws a SwarmError if it fails. */
  async run(leader: Leader): Promise<void> {
    const { control } = leader;
    const { scheduler, situations, trace } = this.#world;
    // A recovery does not repeat a restore whose node went down during the installation and came back.
    if (recoveryOf(leader.view)?.volumes.some(({ message }) => message.endsWith(FELL_SILENT)) === true)
      await control.resumeRecovery({ skip: [] }, LOCAL);
    const changing = scheduler.nowMs < STEADY_FROM_MS ? VOLUMES : VOLUMES.slice(0, -1);
    const what = this.#pick([
      "backup",
      "schedule",
      "restore",
      "restore",
      "restore",
      "cancel",
      "forget",
      "scale",
      "trash",
    ] as const);
    const volume = this.#pick(what === "backup" ? [...VOLUMES, LOST_VOLUME] : changing);
    switch (what) {
      case "backup":
        trace(`back up ${volume}`);
        await control.startBackup({ volume, destination: DESTINATION, nodeRef: "" }, LOCAL);
        return;
      case "schedule": {
        const cron = this.#pick(["", "", "* * * * *", "*/2 * * * *"]);
        trace(`schedule ${volume} at "${cron}"`);
        await control.setBackupSchedule(scheduleOf({ volume, cron }), LOCAL);
        return;
      }
      case "forget":
        await control.forgetVolume({ name: volume, nodeRef: "", dryRun: false }, LOCAL);
        trace(`${volume} is forgotten`);
        situations["forgotten volumes"] += 1;
        return;
      case "restore":
        return this.restore(control, volume);
      case "cancel":
        return this.cancel(leader);
      case "scale":
        return this.#scale(leader);
      case "trash":
        return this.#trash(leader, volume);
    }
  }

  async restore(control: ClusterControl, volume: string): Promise<void> {
    const request = {
      volume,
      destination: DESTINATION,
      target: "",
      backupRef: this.#pick(["", ...this.#world.repository.list(volume).map(({ id }) => id)]),
      nodeRef: this.#random.float() < 0.3 ? this.#pick(WORKERS) : "",
      overwrite: this.#random.float() < 0.8,
      stop: this.#random.float() < 0.5,
    };
    this.#world.trace(`restore ${JSON.stringify(request)}`);
    this.#world.checks.chosenCopyIds.add(copyId({ name: volume, nodeId: request.nodeRef }));
    await control.restoreVolume(request, LOCAL);
  }

  async cancel({ control, view }: Leader): Promise<void> {
    const { checks, situations, trace } = this.#world;
    const active = view.volumeRestores
      .all()
      .filter(({ phase, volume }) => phase < Phase.COMPLETE && volume !== LOST_VOLUME);
    if (active.length === 0) return;
    const { volume } = this.#pick(active);
    trace(`cancel the restore of ${volume}`);
    checks.reportedFailed((await control.cancelVolumeRestore({ ref: volume }, LOCAL)).id);
    situations["cancelled restores"] += 1;
  }

  /** Restores or purges an item of backups, or removes a backup if there is none. */
  async #trash({ control, view }: Leader, volume: string): Promise<void> {
    const { repository, situations, trace } = this.#world;
    const item = backupsItems(view).find(({ isPurging }) => !isPurging);
    if (item === undefined) {
      const refs = [this.#pick(["", ...repository.list(volume).map(({ id }) => id)])];
      trace(`remove backup ${refs.join()}`);
      const action = { $case: "remove", value: { refs, force: true } } as const;
      await Array.fromAsync(control.maintainBackupDestination({ destination: DESTINATION, action }, LOCAL));
    } else if (this.#random.float() < 0.5) await control.purgeTrash({ itemIds: [item.id] }, LOCAL);
    else {
      await control.restoreTrash(RestoreTrashRequest.create({ ref: item.id }), LOCAL);
      situations["backups restored from the trash"] += 1;
    }
  }

  /** The label is written with the scale, so it is right even if the command's outcome is unknown. */
  async #scale({ control, view }: Leader): Promise<void> {
    const { name, replicas: most } = this.#pick(SERVICES);
    const { id, meta, spec: before } = defined(view.services.byName(name)[0], name);
    const replicas = this.#pick([most, most, most - 1]);
    const labels = { ...before.labels, scale: String(replicas) };
    const spec = { ...before, labels, mode: { $case: "replicated", value: { replicas } } } as const;
    this.#world.trace(`scale ${name} to ${replicas}`);
    await control.updateService({ id, version: meta.version, spec }, LOCAL);
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random.int(0, from.length)] as T;
  }
}
