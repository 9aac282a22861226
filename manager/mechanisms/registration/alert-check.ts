// A condition that raises an alert. It is detected from the stored state alone, so every leader reaches the same result.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { AlertCondition, Finding } from "../../../proto/model/monitoring/conditions.ts";
import type { AlertEvent } from "../../../proto/model/monitoring/webhook.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export interface AlertCheck {
  readonly event: AlertEvent;
  /** Stacks and volumes are identified by name. */
  readonly objectType:
    | "cluster"
    | "node"
    | "service"
    | "stack"
    | "certificate"
    | "destination"
    | "backup"
    | "volume"
    | "risk";
  readonly find: (view: ReadTx, id: string, now: UnixMs) => Finding;
  /** How often to recheck a condition that can clear with time alone. */
  readonly everyMs?: number;
  /** When to recheck a condition that can begin with time alone. */
  readonly nextAtMs?: (view: ReadTx, id: string, now: UnixMs) => UnixMs | undefined;
  /** The IDs to check. Defaults to every stored object of the type. */
  readonly subjects?: (view: ReadTx) => readonly string[];
  /** The IDs to recheck after a change to a record of the feature's own. Changes to the objects themselves need none. */
  readonly affectedBy?: (event: StoreEvent) => readonly string[];
  /** What the leader cannot rule out. `alert ls` shows it, so that an empty list means that all is well. */
  readonly unknown?: (view: ReadTx, id: string, hasSession: (nodeId: string) => boolean) => AlertCondition | undefined;
}
