// Hands each scratch copy from the job that creates it to the task that mounts it. Either may arrive first.

import { abortable, aborted, withDeadline } from "../../../proto/base/abort.ts";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, preconditionError, unlessCode } from "../../../proto/base/errors.ts";

const COPIES_MAX = 1_024;
/** The leader creates the job together with the task, at worst an election apart. */
const JOB_MS_MAX = 60_000;
const RETURN_MS_MAX = 30_000;

export interface Loan {
  readonly dir: string;
  /** Aborts, with an error for the user, when the container must exit because the copy is about to be deleted. */
  readonly recalled: AbortSignal;
  readonly giveBack: () => void;
}

/** Resolves once the task has returned the copy. Rejects if it was recalled. */
export type Lend = (dir: string, recalled: AbortSignal) => Promise<void>;

class Handover {
  readonly begun = Promise.withResolvers<undefined>();
  readonly outcome = Promise.withResolvers<Loan | { readonly error: unknown }>();
  isBorrowed = false;
}

export class ScratchLoans {
  readonly #clock: Clock;
  /** An entry outlasts its job, so that a task that arrives later still gets the job's error. */
  readonly #handovers = new BoundedMap<string, Handover>(COPIES_MAX);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `withCopy` creates the copy, lends it and deletes it. */
  async offer(id: string, withCopy: (lend: Lend) => Promise<void>): Promise<void> {
    const handover = this.#handoverOf(id);
    handover.begun.resolve(undefined);
    try {
      await withCopy((dir, recalled) => this.#lend(handover, { dir, recalled }));
    } catch (error) {
      handover.outcome.resolve({ error });
      throw error;
    }
  }

  /** Waits until the copy exists. Throws FailedPrecondition if it never will, or was borrowed before. */
  async borrow(id: string, parent: AbortSignal): Promise<Loan> {
    const handover = this.#handoverOf(id);
    try {
      const deadline = { clock: this.#clock, ms: JOB_MS_MAX, what: "waiting for the leader", parent };
      await withDeadline(deadline, (signal) => abortable(handover.begun.promise, signal));
      const outcome = await abortable(handover.outcome.promise, parent);
      if ("error" in outcome) throw outcome.error;
      outcome.recalled.throwIfAborted();
      if (handover.isBorrowed) throw preconditionError("another container has used it");
      handover.isBorrowed = true;
      return outcome;
    } catch (cause) {
      parent.throwIfAborted();
      throw preconditionError(`cannot copy the earlier data: ${errorText(cause)}`);
    }
  }

  async #lend(handover: Handover, { dir, recalled }: Omit<Loan, "giveBack">): Promise<void> {
    const returned = Promise.withResolvers<undefined>();
    handover.outcome.resolve({ dir, recalled, giveBack: () => returned.resolve(undefined) });
    await Promise.race([returned.promise, aborted(recalled)]);
    if (!recalled.aborted) return;
    const deadline = { clock: this.#clock, ms: RETURN_MS_MAX, what: "stopping the container" };
    // A container that survives SIGKILL must not hold up the volume.
    if (handover.isBorrowed)
      await withDeadline(deadline, (signal) => abortable(returned.promise, signal)).catch(
        unlessCode("DeadlineExceeded"),
      );
    recalled.throwIfAborted();
  }

  #handoverOf(id: string): Handover {
    const handover = this.#handovers.get(id) ?? new Handover();
    this.#handovers.set(id, handover);
    return handover;
  }
}
