// Decides from their reports which routers clients should use. A router leaves the list quickly and returns slowly, so
// that one that flaps stays out.

import { isIP } from "node:net";
import type { Clock } from "../../../proto/base/clock.ts";
import type { RouterReport } from "../../../proto/gen/routes.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { isDraining } from "./stored-routes.ts";

export interface HealthyRouter {
  readonly id: string;
  readonly name: string;
  readonly addresses: readonly string[];
}

interface History {
  readonly isFailing?: boolean;
  /** The time of the last healthy report. */
  readonly healthyMs?: number;
  readonly excludedUntilMs?: number;
}

/** It outlasts a restart of HAProxy. */
const FAILING_MS_MAX = 5_000;
/** It outlasts a restart of the daemon, during which HAProxy serves, and the search for a new leader. */
const UNREPORTED_MS_MAX = 30_000;
const RECOVERY_MS = 30_000;
const ADDRESS_LABEL = "public-address";

export class HealthyRouters {
  readonly #clock: Clock;
  readonly #startMs: number;
  /** By node ID. */
  readonly #histories = new Map<string, History>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startMs = clock.monotonicMs();
  }

  take(nodeId: string, { failing: isFailing = false }: RouterReport): void {
    this.#note(nodeId, { isFailing, ...(!isFailing && { healthyMs: this.#clock.monotonicMs() }) });
  }

  forget(nodeId: string): void {
    this.#histories.delete(nodeId);
  }

  /** Call this regularly with all routers. Returns undefined while a new leader still waits for a first report. */
  evaluate(routers: readonly NormalizedNode[]): readonly HealthyRouter[] | undefined {
    const byState = Map.groupBy(routers, (node) => this.#evaluate(node));
    if (byState.has("unknown")) return undefined;
    return (byState.get("healthy") ?? byState.get("recovering") ?? [])
      .map((node) => ({ id: node.id, name: nodeName(node), addresses: addressesOf(node) }))
      .sort((a, b) => (`${a.name} ${a.id}` < `${b.name} ${b.id}` ? -1 : 1));
  }

  #evaluate(node: NormalizedNode): "healthy" | "recovering" | "unhealthy" | "unknown" {
    const nowMs = this.#clock.monotonicMs();
    const { excludedUntilMs = nowMs, healthyMs, isFailing = false } = this.#histories.get(node.id) ?? {};
    const isOverdue = nowMs - (healthyMs ?? this.#startMs) >= (isFailing ? FAILING_MS_MAX : UNREPORTED_MS_MAX);
    if (isOverdue || isDown(node) || isDraining(node)) {
      if (healthyMs !== undefined) this.#note(node.id, { excludedUntilMs: nowMs + RECOVERY_MS });
      return "unhealthy";
    }
    if (healthyMs === undefined) return "unknown";
    return nowMs < excludedUntilMs ? "recovering" : "healthy";
  }

  #note(nodeId: string, change: History): void {
    this.#histories.set(nodeId, { ...this.#histories.get(nodeId), ...change });
  }
}

/** A mistyped label does not fall back to the node's address, which is probably private. */
function addressesOf({ spec, status }: NormalizedNode): readonly string[] {
  return (spec.labels[ADDRESS_LABEL] ?? status.addr).split(/[\s,]+/).filter((address) => isIP(address) !== 0);
}
