// A modelled node's containers. Like the program of real tasks, each appends a row to its files when it starts and stops.

import type { Mount } from "../../../../proto/gen/specs.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import { VolumeDisk, VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { KEPT_LABEL, READ_ONLY_LABEL } from "../../../../proto/model/volume/anonymous.ts";
import { MOUNTS, VOLUME_IMAGE } from "../mounts.ts";
import type { Access } from "../testbed.ts";
import type { Disk } from "./disk.ts";

interface Mounted {
  readonly target: string;
  readonly rows: string[];
  readonly isReadOnly: boolean;
  isAnonymous: boolean;
}

export class ModelNode {
  readonly disk: Disk;
  readonly #hostname: string;
  readonly #containers = new Map<string, readonly Mounted[]>();

  constructor(hostname: string, disk: Disk) {
    this.#hostname = hostname;
    this.disk = disk;
  }

  /** Creates the container and its volumes. Returns why the task is rejected, or "". */
  prepare(task: NormalizedTask): string {
    const { image, labels, mounts } = task.spec.container;
    const absent = task.volumes?.required.find((name) => !this.disk.volumes.has(name));
    if (absent !== undefined) return `volume ${absent} is missing`;
    const bare = task.volumes?.pathMounts.find(({ mountPoint, path }) => this.disk.mountPointAt(path) !== mountPoint);
    if (bare !== undefined) return `${bare.mountPoint} is not mounted`;
    const anonymous = (target: string): Mounted => ({
      target,
      rows: [],
      isReadOnly: READ_ONLY_LABEL in labels,
      isAnonymous: true,
    });
    const mounted: Mounted[] = [];
    for (const mount of mounts) {
      const { readOnly: isReadOnly, source, target, type } = mount;
      const named = { target, isReadOnly, isAnonymous: false };
      if (type === Mount_Type.BIND) mounted.push({ ...named, rows: this.disk.rowsAt(source) });
      else if (type !== Mount_Type.VOLUME) mounted.push({ ...named, rows: [] });
      else if (source === "") mounted.push(anonymous(target));
      else {
        const volume = this.disk.volume(nameOf(mount, task), mount);
        if (volume.disk.state !== VolumeDisk_State.ACTIVE) return `volume ${source} cannot be mounted`;
        mounted.push({ ...named, rows: this.disk.rowsOf(volume) });
      }
    }
    const { target } = MOUNTS["image's VOLUME"];
    if (image.startsWith(VOLUME_IMAGE) && !mounted.some((each) => each.target === target))
      mounted.push(anonymous(target));
    this.#containers.set(task.id, mounted);
    return "";
  }

  anonymousPaths({ id }: NormalizedTask): readonly string[] {
    return (this.#containers.get(id) ?? []).flatMap(({ isAnonymous, target }) => (isAnonymous ? target : []));
  }

  /** Renames the anonymous volumes that the leader has named. */
  keepVolumes(task: NormalizedTask): void {
    for (const mount of task.spec.container.mounts.filter(({ volumeLabels }) => KEPT_LABEL in volumeLabels)) {
      const mounted = this.#containers.get(task.id)?.find(({ target }) => target === mount.target);
      const name = nameOf(mount, task);
      if (mounted?.isAnonymous !== true || this.disk.volumes.has(name)) continue;
      mounted.isAnonymous = false;
      const { rows } = mounted;
      this.disk.volumes.set(name, {
        rows,
        labels: mount.volumeLabels,
        seed: "",
        options: {},
        disk: VolumeDisk.create(),
      });
    }
  }

  access({ id: taskId, slot, spec }: NormalizedTask, phase: Access["phase"]): readonly Access[] {
    const files = spec.container.env.find((entry) => entry.startsWith("FILES="))?.slice("FILES=".length);
    return (files?.split(" ") ?? []).map((file) => {
      const mounted = this.#containers.get(taskId)?.find(({ target }) => `${file}/`.startsWith(`${target}/`));
      const found = [...(mounted?.rows ?? [])];
      const wrote = mounted?.isReadOnly === true ? undefined : `${taskId}-${phase}`;
      if (wrote !== undefined) mounted?.rows.push(wrote);
      return { taskId, node: this.#hostname, slot: phase === "run" ? 1 : slot, phase, file, found, wrote };
    });
  }
}

function nameOf({ source }: Mount, { slot }: NormalizedTask): string {
  return source.replace("{{.Task.Slot}}", String(slot));
}
