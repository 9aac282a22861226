// Records every write, and checks that each task finds those that the user guide promises it. It knows only what the
// user asked for and what the tasks saw.

import assert from "node:assert/strict";
import { MOUNTS, type MountName, SEED_ROW, rowsFileOf } from "./mounts.ts";
import type { Sequence } from "./sequences.ts";
import type { Access } from "./testbed.ts";

/** What the user had asked for at the time of an access. */
export interface Situation {
  /** The service had at most one replica. */
  readonly isAlone: boolean;
  readonly isDeclared: boolean;
}

interface Write {
  readonly row: string;
  readonly mount: MountName;
  readonly taskId: string;
  readonly phase: Access["phase"];
  /** Every task that does not have a copy of its own must find it. */
  readonly isCommon: boolean;
  /** Set if the tasks of that slot or node must find it. */
  readonly slot: number | undefined;
  readonly node: string | undefined;
  /** The node's copy may have left it since. */
  readonly isMoved?: true;
}

export class Ledger {
  readonly #sequence: Sequence;
  /** The mounts that several replicas used before a single one had, which keeps Docker's meaning. */
  readonly #spread = new Set<MountName>();
  /** The mounts that only one-off commands had written to when the service was created. */
  #homeless = new Set<MountName>();
  #writes: readonly Write[] = [];

  constructor(sequence: Sequence) {
    this.#sequence = sequence;
  }

  /** Throws if a write is missing. Returns the mount if the task found another task's. */
  check(access: Access, situation: Situation): MountName | undefined {
    const { file, found, node, phase, slot, taskId, wrote } = access;
    const name = this.#sequence.mounts.find((each) => rowsFileOf(MOUNTS[each]) === file);
    assert.ok(name !== undefined, `task ${taskId} has the unknown file ${file}`);
    const mount = MOUNTS[name];
    const hasCommon = this.#writes.some((write) => write.mount === name && write.isCommon);
    const hasHome = hasCommon && !this.#homeless.has(name);
    if (!hasHome && (!situation.isAlone || this.hasSeveralCopies())) this.#spread.add(name);
    // A one-off command gives data no home. Once replicas rightly have separate copies, it is only one node's copy.
    const isOnlyOfRuns = this.#writes.every(
      (write) => write.mount !== name || !write.isCommon || write.phase === "run",
    );
    if (isOnlyOfRuns && !situation.isAlone && this.#hasSeparateCopies(name, situation))
      this.#writes = this.#writes.map((write) => (write.mount === name ? { ...write, isCommon: false } : write));
    if (situation.isAlone) this.#homeless.delete(name);
    // A one-off command that only reads runs on any of several copies, and does not choose one for the service.
    const isAlone = situation.isAlone && !(wrote === undefined && !hasCommon && this.hasSeveralCopies());
    const isCommon = isAlone || !this.#hasSeparateCopies(name, situation);
    const keepsSlots =
      mount.scope === "slot" || (mount.scope === "anonymous" && (situation.isDeclared || situation.isAlone));
    const own = { slot: keepsSlots ? slot : undefined, node: mount.scope === "node" ? node : undefined };
    const due = this.#writes.filter(
      (write) =>
        write.mount === name &&
        ((isCommon && write.isCommon) || write.slot === slot || (write.node === node && !write.isMoved)),
    );
    const rows = [...(mount.projectFile === undefined ? [] : [SEED_ROW]), ...due.map(({ row }) => row)];
    const lost = rows.filter((row) => !found.includes(row));
    assert.ok(lost.length === 0, `at its ${phase} on ${node}, task ${taskId} lacks ${lost.join(", ")} in its ${name}`);
    if (wrote !== undefined)
      this.#writes = [...this.#writes, { row: wrote, mount: name, taskId, phase, isCommon, ...own }];
    return due.some((write) => write.taskId !== taskId) ? name : undefined;
  }

  isEmpty(): boolean {
    return this.#writes.length === 0;
  }

  /** A single replica then waits until the user has chosen one. */
  hasSeveralCopies(): boolean {
    return new Set(this.#writes.flatMap(({ isCommon, node }) => (isCommon ? [] : (node ?? [])))).size > 1;
  }

  moveFrom(node: string): void {
    this.#writes = this.#writes.map((write) => (write.node === node ? { ...write, isMoved: true } : write));
  }

  createService(): void {
    const homed = this.#writes.flatMap(({ isCommon, mount, phase }) => (isCommon && phase !== "run" ? mount : []));
    // Kept anonymous volumes outlive their service, and stay with their slots.
    for (const mount of this.#spread)
      if (MOUNTS[mount].scope !== "anonymous" || !homed.includes(mount)) this.#spread.delete(mount);
    this.#homeless = new Set(this.#sequence.mounts.filter((mount) => !homed.includes(mount)));
  }

  #hasSeparateCopies(name: MountName, { isDeclared }: Situation): boolean {
    const { isSingleUnderUp, scope } = MOUNTS[name];
    const { sharing, tool } = this.#sequence;
    if (scope === "shared" || scope === "slot") return scope === "slot";
    // `up` gives each slot its own anonymous volumes, as Compose does.
    if (scope === "anonymous" && tool === "up") return true;
    if (isDeclared) return scope === "anonymous" || sharing === "per-node";
    return this.#spread.has(name) && !(tool === "up" && isSingleUnderUp === true);
  }
}
