// Models agent/volume/sent/: a worker's directory volumes get a deploy's edits when a task starts, and a job settles them.
// The seed's content stands for the files.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import type { VolumeReport } from "../../../proto/gen/volumes.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { CHANGE_LABEL, DIRECTORY_LABEL, SEED_LABEL, changedAtOf } from "../../../proto/model/volume/directory.ts";
import type { Copy, NodeDisk } from "../../support/volumes/node-disk.ts";

interface Journal {
  /** Identifies the copy, which a move may replace. */
  readonly createdAtMs: number;
  readonly atMs: number;
  readonly replaces: boolean;
  /** From before the change. */
  readonly content: string;
}

export function directoryReport({ labels }: Copy): Pick<VolumeReport, "directory" | "stack"> | undefined {
  const { [DIRECTORY_LABEL]: path, [SEED_LABEL]: content = "", [STACK_LABEL]: stack } = labels;
  const changedAtMs = changedAtOf({ labels }) || undefined;
  return path === undefined ? undefined : { stack, directory: { path, content, changedAtMs } };
}

export class NodeDirectories {
  /** By volume. Unlike the labels, a journal does not follow the data to another node. */
  readonly #journals = new Map<string, Journal>();
  readonly #disk: NodeDisk;

  constructor(disk: NodeDisk) {
    this.#disk = disk;
  }

  /** Returns undefined unless the node can undo the copy's last change. */
  lastChange(copy: Copy): Journal | undefined {
    const journal = this.#journals.get(copy.name);
    return journal?.atMs === changedAtOf(copy) && journal.createdAtMs === copy.createdAtMs ? journal : undefined;
  }

  /** Fills a new volume, or applies the mount's change to an existing one. */
  update({ filesChange, source: name, volumeLabels, volumeSeed }: Mount): void {
    if (!(DIRECTORY_LABEL in volumeLabels)) return;
    const copy = this.#disk.current(name);
    const { atMs = 0, replaces = false } = filesChange ?? {};
    const content = copy.labels[SEED_LABEL];
    if (content === undefined) this.#journals.delete(name);
    else if (atMs > changedAtOf(copy))
      this.#journals.set(name, { atMs, replaces, content, createdAtMs: copy.createdAtMs });
    else return;
    this.#store({ ...copy, labels: volumeLabels }, { atMs, content: volumeSeed?.files?.content ?? "" });
  }

  /** Throws a SwarmError if the job fails. */
  settle({ volume, work }: VolumeJob): void {
    if (work?.$case !== "settle" || !this.#disk.copies.has(volume)) return;
    const copy = this.#disk.current(volume);
    const { change: { atMs = 0 } = {}, undo } = work.value;
    if (undo && changedAtOf(copy) < atMs) this.#store(copy, { atMs: atMs + 1, content: copy.labels[SEED_LABEL] ?? "" });
    if (changedAtOf(copy) !== atMs) return;
    const journal = this.lastChange(copy);
    this.#journals.delete(volume);
    if (!undo) return;
    if (journal === undefined) throw preconditionError("this copy never had the earlier files");
    this.#store(copy, { atMs: atMs + 1, content: journal.content });
  }

  #store(copy: Copy, { atMs, content }: Pick<Journal, "atMs" | "content">): void {
    const labels = { ...copy.labels, [SEED_LABEL]: content, [CHANGE_LABEL]: String(atMs) };
    this.#disk.copies.set(copy.name, { ...copy, labels });
  }
}
