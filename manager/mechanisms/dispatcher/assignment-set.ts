// Tracks the tasks last sent to one agent and computes the changes that bring it up to date. Pure. A task is in the set
// from ASSIGNED until it leaves the store. The agent keeps a finished task's logs for that long and then cleans it up.

import {
  AssignmentChange_Action,
  AssignmentsMessage_Type,
  AssignmentChange,
  type AssignmentsMessage,
} from "../../../proto/gen/dispatcher.ts";
import { Task } from "../../../proto/gen/objects.ts";
import { encoded } from "../../../proto/model/encoded.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";

/** Limits per message. One task can take 128 KiB. */
const CHANGES_MAX = 10_000;
const BYTES_MAX = 1_048_576;

export class AssignmentSet {
  readonly #nodeId: string;
  /** Tasks as last sent, by id. */
  readonly #sent = new Map<string, NormalizedTask>();
  #sequence = 0;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /** Builds the first, complete message. The changes in `reported` precede the tasks that need them. */
  complete(tasks: Iterable<NormalizedTask>, reported: readonly AssignmentChange[] = []): AssignmentsMessage {
    const changes = [...reported];
    for (const task of tasks) if (this.#belongs(task)) changes.push(this.#update(task));
    return this.#message(AssignmentsMessage_Type.COMPLETE, changes);
  }

  /** Whether the task (undefined if removed) differs from what was last sent. */
  #differs(id: string, task: NormalizedTask | undefined): boolean {
    const before = this.#sent.get(id);
    if (task === undefined || !this.#belongs(task)) return before !== undefined;
    return before === undefined || !sameForAgent(before, task);
  }

  /** Removes from `dirty` the tasks that the agent already has in their current form. */
  drop(dirty: Set<string>, find: (id: string) => NormalizedTask | undefined): void {
    for (const id of dirty) if (!this.#differs(id, find(id))) dirty.delete(id);
  }

  /**
   * Builds a message from the `dirty` tasks and removes them from the set. Returns null if nothing changed. Tasks that
   * do not fit stay in `dirty` for the next message.
   */
  difference(
    dirty: Set<string>,
    find: (id: string) => NormalizedTask | undefined,
    reported: readonly AssignmentChange[] = [],
  ): AssignmentsMessage | null {
    const changes = [...reported];
    let bytes = 0;
    for (const id of dirty) {
      if (changes.length >= CHANGES_MAX || bytes >= BYTES_MAX) break;
      dirty.delete(id);
      const task = find(id);
      if (!this.#differs(id, task)) continue;
      const change = task !== undefined && this.#belongs(task) ? this.#update(task) : this.#remove(id);
      bytes += encoded(AssignmentChange, change).byteLength;
      changes.push(change);
    }
    return changes.length === 0 ? null : this.#message(AssignmentsMessage_Type.INCREMENTAL, changes);
  }

  #belongs(task: NormalizedTask): boolean {
    return task.nodeId === this.#nodeId && task.status.state >= TaskState.ASSIGNED;
  }

  #update(task: NormalizedTask): AssignmentChange {
    this.#sent.set(task.id, task);
    return { action: AssignmentChange_Action.UPDATE, item: { $case: "task", value: forAgent(task) } };
  }

  #remove(id: string): AssignmentChange {
    this.#sent.delete(id);
    return { action: AssignmentChange_Action.REMOVE, item: { $case: "task", value: Task.create({ id }) } };
  }

  #message(type: AssignmentsMessage_Type, changes: readonly AssignmentChange[]): AssignmentsMessage {
    const appliesTo = String(this.#sequence);
    this.#sequence += 1;
    return { type, appliesTo, resultsIn: String(this.#sequence), changes };
  }
}

/**
 * A task that a restore keeps is sent with desired state NEW. Agents ignore updates that do not raise the desired
 * state, so a node that has the task leaves it as it is, and no node starts it.
 */
function forAgent(task: NormalizedTask): NormalizedTask {
  return task.kept !== undefined && wantsToRun(task.desiredState) ? { ...task, desiredState: TaskState.NEW } : task;
}

/** Compares the fields that managers set. Meta and status are ignored, since the status came from the agent. */
function sameForAgent(a: NormalizedTask, b: NormalizedTask): boolean {
  if (a === b) return true;
  if (a.desiredState !== b.desiredState || a.notBeforeMs !== b.notBeforeMs) return false;
  if (a.spec === b.spec && a.ports === b.ports) return true;
  return Buffer.compare(decided(a), decided(b)) === 0;
}

function decided(task: NormalizedTask): Uint8Array {
  return encoded(Task, { ...task, meta: undefined, status: undefined });
}
