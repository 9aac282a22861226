// Waits for a service to converge. Shows Docker's progress bars on a terminal, and one line per change otherwise.

import { SwarmError } from "../../../proto/base/errors.ts";
import { StoreChange_Action } from "../../../proto/gen/control.ts";
import type { UpdateStatus } from "../../../proto/gen/objects.ts";
import {
  type NormalizedService,
  type NormalizedTask,
  normalizeService,
  normalizeTask,
} from "../../../proto/model/objects.ts";
import { canarySummary } from "../../../proto/model/routes/canary-text.ts";
import { pendingCanary } from "../../../proto/model/routes/canary.ts";
import { drainLimitMs, mayBeDraining } from "../../../proto/model/routes/drain.ts";
import { currentPlan, isPaused, isRollback, probationSummary } from "../../../proto/model/service/update-plan.ts";
import { volumeErrorOf, volumeWarningOf } from "../../../proto/model/volume/wait.ts";
import { type Context, print, warn } from "../context.ts";
import { Screen, raceTimer } from "../screen.ts";
import { serviceProgress } from "../../client/operations/service/progress/convergence.ts";
import { PortWait } from "../../client/operations/service/progress/port-wait.ts";
import type { ProgressView, SlotProgress } from "../../client/operations/service/progress/view.ts";
import { checkPortConflicts } from "../../client/operations/service/port-conflicts.ts";
import { type WatchUpdate, reconnectingWatch } from "./progress/reconnecting-watch.ts";
import { volumeNotes } from "../../client/operations/service/progress/volume-notes.ts";

/** The wait fails if nothing changes for this long while no update is in progress. */
const STALLED_MS = 60_000;
/** The wait fails if a task waits this long for its data. A node that is only reconnecting is back by then. */
const BLOCKED_MS = 10_000;
/** Above this many replicas, only the count is shown. */
const BARS_MAX = 20;
const BAR_WIDTH = 50;

export interface ConvergeOptions {
  readonly serviceId: string;
  readonly quiet: boolean;
  /** When the last update before this change started, or 0 if there was none. */
  readonly updateBeforeMs?: number;
  /** The user requested a rollback, so rolling back is not a failure. */
  readonly isRollback?: boolean;
}

/**
 * Resolves when the service has stayed up for its update monitoring period, when an update stops after its canary, or
 * when a job is complete. Throws FailedPrecondition with the reason if the service does not converge or is rolled back.
 */
export async function converge(context: Context, options: ConvergeOptions): Promise<void> {
  const screen = options.quiet ? undefined : new Screen(context);
  try {
    const failure = await watchUntilStable(context, options, screen);
    if (failure === undefined) {
      await checkPortConflicts(context, new Set([options.serviceId]));
      return;
    }
    throw new SwarmError("FailedPrecondition", failure);
  } catch (error) {
    if (!context.signal.aborted) throw error;
    print(
      context,
      `Operation continuing in background.\nUse \`tsswarm service ps ${options.serviceId}\` to check progress.`,
    );
  }
}

/** Returns undefined if the service converged, otherwise the reason why it did not. */
async function watchUntilStable(
  context: Context,
  options: ConvergeOptions,
  screen: Screen | undefined,
): Promise<string | undefined> {
  const { serviceId } = options;
  const state = new ServiceTracker({ ...options, sinceMs: context.now() });
  const watching = new AbortController();
  const signal = AbortSignal.any([context.signal, watching.signal]);
  const messages = reconnectingWatch({ ...context, signal }, serviceId);
  let next = messages.next();
  let changedAt = context.now();
  let stableSince: number | undefined;
  /** As last computed. Reading the clock again could skip the check that ends the wait. */
  let verifyMs = 0;
  let blockedSince: number | undefined;
  try {
    for (;;) {
      const leftMs = stableSince === undefined ? 0 : verifyMs;
      const untilStalledMs = STALLED_MS - (context.now() - changedAt);
      const waitMs = leftMs > 0 ? Math.min(1_000, leftMs) : untilStalledMs > 0 ? untilStalledMs : STALLED_MS;
      const isTimed = blockedSince !== undefined || state.ports.isWaiting;
      const arrived = await raceTimer(next, isTimed ? Math.min(1_000, waitMs) : waitMs);
      if (arrived !== undefined) {
        if (arrived.done === true)
          return "the daemon closed the watch stream; use `tsswarm service ps` to check progress";
        state.take(arrived.value);
        changedAt = context.now();
        next = messages.next();
      }
      if (state.removed) return "service was removed before it converged";
      const view = state.view();
      if (view === undefined) continue;
      const { outcome } = view;
      const { rolledBack } = state;
      const notes = state.notes();
      if (state.isCanarySuperseded) return "another update replaced the canary before it was judged";
      if (outcome.kind === "failed") {
        screen?.show(linesOf(view, notes));
        return outcome.reason;
      }
      if (outcome.kind === "complete") {
        screen?.show(linesOf(view, [outcome.message]));
        return undefined;
      }
      if (outcome.kind === "held") {
        screen?.show(linesOf(view, [`canary: ${outcome.message}`]));
        return undefined;
      }
      const obstacles = volumeNotes(state.tasks(), volumeErrorOf);
      blockedSince = obstacles.length === 0 ? undefined : (blockedSince ?? context.now());
      if (blockedSince !== undefined && context.now() - blockedSince >= BLOCKED_MS) return blockedReason(obstacles);
      if (outcome.kind === "waiting") {
        stableSince = undefined;
        screen?.show(linesOf(view, notes));
        if (view.mayBeIdle) continue;
        const closed = state.checkPorts(context.now());
        if (closed !== undefined) return closed;
        if (!state.ports.isWaiting && context.now() - changedAt >= STALLED_MS + state.drainMs)
          return stalledReason(view);
        continue;
      }
      stableSince ??= context.now();
      verifyMs = state.stableMs - (context.now() - stableSince);
      if (verifyMs <= 0 && outcome.isOver) {
        screen?.show(linesOf(view, [...notes, `verify: Service ${serviceId} converged`]));
        return rolledBack === undefined ? undefined : `service rolled back: ${rolledBack}`;
      }
      const seconds = Math.ceil(verifyMs / 1000);
      const verify = verifyMs > 0 ? [`verify: Waiting ${seconds} seconds to verify that tasks are stable...`] : [];
      screen?.show(linesOf(view, [...notes, ...verify]));
    }
  } finally {
    watching.abort(new SwarmError("Cancelled", "stopped waiting for the service"));
    void next.catch(() => undefined);
    screen?.end();
    for (const note of volumeNotes(state.tasks(), volumeWarningOf)) warn(context, `WARNING: ${note}`);
  }
}

function blockedReason(obstacles: readonly string[]): string {
  const lines = obstacles.map((obstacle) => `  ${obstacle}`);
  return ["service did not converge: the change is saved, but tasks are waiting for their data", ...lines].join("\n");
}

function stalledReason(view: ProgressView): string {
  const stuck = view.slots.find((slot) => slot.done < 1);
  const where = stuck === undefined ? "" : `; ${stuck.label}: ${stuck.text}`;
  return `service did not converge: ${view.countText}, and nothing changed for ${STALLED_MS / 1000} s${where}; run \`tsswarm why\` for details`;
}

/** Tracks the service and its tasks from watch events. */
class ServiceTracker {
  removed = false;
  readonly ports: PortWait = new PortWait();
  readonly #options: ConvergeOptions & { readonly sinceMs: number };
  readonly #tasks: Map<string, NormalizedTask> = new Map<string, NormalizedTask>();
  #service: NormalizedService | undefined;
  #rolledBack: string | undefined;
  #canaryStartedAtMs: number | undefined;
  /** As of the last status that had a traffic canary. */
  #isCanaryPending = false;

  constructor(options: ConvergeOptions & { readonly sinceMs: number }) {
    this.#options = options;
  }

  /** How long all tasks must stay up before the service counts as stable. */
  get stableMs(): number {
    return this.#service === undefined ? 0 : currentPlan(this.#service).monitorMs;
  }

  /** How long a stopping task may drain its requests, during which its slot's next task waits. */
  get drainMs(): number {
    return this.#tasks.values().some(mayBeDraining) ? drainLimitMs(this.#service) : 0;
  }

  /** The reason for an automatic rollback that started during the wait, if any. */
  get rolledBack(): string | undefined {
    return this.#rolledBack;
  }

  /** Whether an update without a canary overtook a traffic canary, which therefore was never promoted. */
  get isCanarySuperseded(): boolean {
    const status = this.#service?.updateStatus;
    return this.#isCanaryPending && status?.trafficCanary === undefined && !isRollback(status);
  }

  /** Describes a rollback or traffic canary during the wait, and what the update is waiting for. */
  notes(): readonly string[] {
    const status = this.#service?.updateStatus;
    const isCurrent = status !== undefined && status.startedAtMs === this.#canaryStartedAtMs;
    const canary = isCurrent && !isPaused(status) ? canarySummary(status) : "";
    const cause = this.#rolledBack === undefined ? canary : `rollback: ${this.#rolledBack}`;
    return [cause, probationSummary(status)].filter((note) => note !== "");
  }

  take({ message, isSnapshot }: WatchUpdate): void {
    if (isSnapshot) this.#tasks.clear();
    for (const { action, object } of message.changes) {
      const gone = action === StoreChange_Action.REMOVE;
      if (object?.$case === "service") {
        this.#service = normalizeService(object.value);
        this.removed ||= gone || this.#service.pendingDelete;
        const { updateStatus: status } = this.#service;
        this.#noteRollback(status);
        if (status?.trafficCanary !== undefined) this.#isCanaryPending = status.canary > 0;
        if (pendingCanary(status) !== undefined) this.#canaryStartedAtMs = status?.startedAtMs;
      } else if (object?.$case === "task") {
        if (gone) this.#tasks.delete(object.value.id);
        else this.#tasks.set(object.value.id, normalizeTask(object.value));
      }
    }
  }

  tasks(): Iterable<NormalizedTask> {
    return this.#tasks.values();
  }

  checkPorts(nowMs: number): string | undefined {
    return this.#service && this.ports.check(this.#service, this.tasks(), nowMs);
  }

  view(): ProgressView | undefined {
    return this.#service === undefined
      ? undefined
      : serviceProgress(this.#service, [...this.#tasks.values()], this.#options.sinceMs);
  }

  #noteRollback(status: UpdateStatus | undefined): void {
    const { isRollback: isMeant = false, updateBeforeMs = 0 } = this.#options;
    if (status === undefined || isMeant || !isRollback(status) || status.startedAtMs === updateBeforeMs) return;
    this.#rolledBack = status.reason === "" ? status.message : status.reason;
  }
}

function linesOf(view: ProgressView, notes: readonly string[]): readonly string[] {
  const bars = view.wanted > BARS_MAX ? [] : view.slots.map(barLine);
  return [...view.summary, ...bars, ...notes];
}

function barLine(slot: SlotProgress): string {
  const label = `${slot.label}: ${slot.text.padEnd(9)}`;
  if (slot.done === 0) return label.trimEnd();
  const filled = Math.round(slot.done * BAR_WIDTH);
  return `${label} [${"=".repeat(filled)}>${" ".repeat(BAR_WIDTH - filled)}]`;
}
