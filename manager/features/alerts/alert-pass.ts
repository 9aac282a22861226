// The pass that maintains one alert per incident while the cluster has a webhook. It runs after the passes that pause
// updates and restart tasks, so a failure and its alert are committed together.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { Alert } from "../../../proto/gen/alerts.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { type NewId, type Pass, visit } from "../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { WakeTimes } from "../../mechanisms/passes/wake-times.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { affectedObjects, subjectsOf } from "./subjects.ts";
import { alertReason } from "./reason.ts";

/** A condition that recurs within this time belongs to the same incident. */
const RESOLVE_DELAY_MS = 60_000;

export class AlertPass implements Pass {
  readonly name = "alerts";
  readonly carriesOn = true;
  readonly #newId: NewId;
  readonly #checks: readonly AlertCheck[];
  /** Keys have the form "<check index>/<object id>". */
  readonly #dirty = new Set<string>();
  readonly #wakes = new WakeTimes();
  readonly #healthySince = new Map<string, UnixMs>();
  #isOn = false;

  constructor(newId: NewId, checks: readonly AlertCheck[]) {
    this.#checks = checks;
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (!this.#isOn) return;
    for (const object of affectedObjects(event)) this.#mark(object);
    for (const { affectedBy, objectType } of this.#checks)
      for (const id of affectedBy?.(event) ?? []) this.#mark({ type: objectType, id });
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const wasOn = this.#isOn;
    this.#isOn = tx.webhooks.count() > 0;
    if (!this.#isOn) return null;
    if (!wasOn) this.#markAll(tx);
    this.#wakes.moveDue(now, this.#dirty);
    const isDone = visit(tx, this.#dirty, (key) => {
      const [, position, id = ""] = /^(\d+)\/(.*)$/s.exec(key) ?? [];
      const check = this.#checks[Number(position)];
      if (check !== undefined && !this.#evaluate(tx, { check, id, key }, { now, limit })) return "full";
      return check?.event === "crash-loop" ? tx.tasks.byService(id).length : 1;
    });
    return isDone ? this.#wakes.next() : now;
  }

  #mark({ id, type }: { readonly type: string; readonly id: string }): void {
    for (const [position, check] of this.#checks.entries())
      if (check.objectType === type) this.#dirty.add(`${position}/${id}`);
  }

  #markAll(view: ReadTx): void {
    for (const [position, check] of this.#checks.entries())
      for (const id of subjectsOf(view, check)) this.#dirty.add(`${position}/${id}`);
    for (const alert of view.alerts.all()) this.#mark({ type: alert.objectType, id: alert.objectId });
  }

  /** Returns false if the transaction is full. */
  #evaluate(
    tx: WriteTx,
    { check, id, key }: { readonly check: AlertCheck; readonly id: string; readonly key: string },
    { limit, now }: { readonly now: UnixMs; readonly limit: number },
  ): boolean {
    const { event, everyMs, objectType } = check;
    const stored = tx.alerts.byObject(id).find((alert) => alert.event === event);
    const write = (change: Partial<Alert>): boolean => {
      const before = stored ?? Alert.create({ id: this.#newId(), event, objectType, objectId: id });
      const alert = withMeta({ ...before, ...change });
      if (!tx.fits(limit, [alert])) return false;
      tx.alerts[stored === undefined ? "create" : "update"](alert);
      return true;
    };
    const finding = check.find(tx, id, now);
    const wellSince = Math.min(now, this.#healthySince.get(key) ?? now);
    this.#wakes.delete(key);
    this.#healthySince.delete(key);
    const nextAtMs = check.nextAtMs?.(tx, id, now);
    if (nextAtMs !== undefined) this.#wakes.set(key, nextAtMs);
    if (finding === "undecided") return true;
    if (finding === "well") {
      if (stored === undefined || stored.resolved) return true;
      this.#healthySince.set(key, wellSince);
      this.#wakes.set(key, wellSince + RESOLVE_DELAY_MS);
      return now < wellSince + RESOLVE_DELAY_MS || write({ resolved: true });
    }
    if (everyMs !== undefined) this.#wakes.set(key, now + everyMs);
    const { objectName, occurrence = "" } = finding;
    if (stored?.occurrence === occurrence) return !stored.resolved || write({ resolved: false });
    const reason = alertReason(finding.reason);
    return write({ objectName, occurrence, reason, announced: false, resolved: false });
  }
}
