// Settles the releases of each stack whose services or deployments have changed.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { isOneOff } from "../../../../proto/model/service/one-off.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { type NewId, type Pass, type StepResult, visit } from "../../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../../persistence/store/events.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { TransactionFull } from "../rollout/turn.ts";
import { releaseRevisions, settleReleases } from "./settle.ts";

const SCANNED_PER_VISIT = 100;

export class ReleasePass implements Pass {
  readonly name = "releases";
  /** A release that did not fit after the changes to its services would be too late for its snapshots. */
  readonly carriesOn = true;
  readonly #newId: NewId;
  readonly #stacks = new Set<string>();
  /** The IDs of revisions that no release may need anymore. */
  readonly #revisions = new Set<string>();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    const { action, kind, object } = event;
    if (kind === "deployment" || kind === "stackVersion") this.#stacks.add(object.stack);
    if (event.kind === "stackVersion")
      for (const { revisionId } of event.old?.services ?? []) this.#revisions.add(revisionId);
    // A new leader observes every object, and so finishes what the last one left.
    if (kind === "revision" && action !== "remove" && STACK_LABEL in object.spec.labels) this.#revisions.add(object.id);
    // The releases are deleted with the stack's last object.
    const isLast = action === "remove" && (kind === "network" || kind === "secret" || kind === "config");
    if (isLast || (kind === "service" && !isOneOff(object.spec))) {
      const before = event.kind === "service" ? event.old?.spec : undefined;
      for (const stack of [object.spec.labels[STACK_LABEL], before?.labels[STACK_LABEL]])
        if (stack !== undefined) this.#stacks.add(stack);
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const run = { limit, newId: this.#newId, tx };
    const isDone =
      visit(tx, this.#stacks, (stack) => unlessFull(() => settleReleases(run, stack), costOfStack(tx))) &&
      visit(tx, this.#revisions, (id) =>
        unlessFull(() => releaseRevisions(run, tx.revisions.get(id)?.serviceId ?? "")),
      );
    return isDone ? null : now;
  }
}

/** Settling a stack scans all services and releases, so a new leader of many stacks takes several runs. */
function costOfStack(tx: WriteTx): number {
  return Math.ceil((tx.services.all().length + tx.stackVersions.all().length) / SCANNED_PER_VISIT);
}

function unlessFull(action: () => void, cost = 1): StepResult {
  try {
    action();
    return cost;
  } catch (error) {
    if (error instanceof TransactionFull) return "full";
    throw error;
  }
}
