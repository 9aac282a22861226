// What a move needs from each of the two clusters, and the waits that both share.

import { SwarmError } from "../../../proto/base/errors.ts";
import { printDuration } from "../../../proto/base/units.ts";
import { poll } from "../../client/follow.ts";
import type { OnProgress, OperationClient } from "../../client/operation.ts";
import type { StackEvent } from "../../client/operations/stack/wait.ts";
import type { Host } from "../hosts.ts";
import type { Migration, MovedService } from "../record.ts";

export type MoveEvent = { readonly kind: "migrating"; readonly message: string } | StackEvent;

export interface MoveOptions {
  /** For the tasks of one side to stop, or to become healthy. */
  readonly timeoutMs: number;
  /** How long new tasks must run before they get the ports. The default depends on the services. */
  readonly monitorMs: number | undefined;
}

export interface Move extends MoveOptions {
  readonly client: OperationClient;
  readonly hosts: readonly Host[];
  readonly onProgress: OnProgress<MoveEvent>;
}

/** Every method can be repeated after an interruption. */
export interface ClusterSide {
  readonly title: string;
  /** Returns the record with the current location of the data, which this side owns. Throws if it cannot be handed over. */
  readonly locate: (move: Move, migration: Migration) => Promise<Migration>;
  /** Resolves once none of the services' containers runs. */
  readonly stop: (move: Move, migration: Migration, services: readonly MovedService[]) => Promise<void>;
  /** Resolves once all services are healthy. */
  readonly start: (move: Move, migration: Migration) => Promise<void>;
}

export interface Health {
  /** Why the services are not healthy, or undefined. */
  readonly problem: string | undefined;
  /** Changes when a task is replaced. */
  readonly taskIds: readonly string[];
}

const POLL_MS = 250;
/** Each check lists a cluster's tasks, and this wait can be long. */
const HEALTH_POLL_MS = 1_000;

export function say({ onProgress }: Move, message: string): void {
  onProgress({ kind: "migrating", message });
}

export function namesOf(items: readonly { readonly name: string }[]): string {
  return [...new Set(items.map(({ name }) => name))].join(", ");
}

/** Waits until `problem` returns undefined. */
export async function until(
  { client, timeoutMs }: Move,
  problem: () => Promise<string | undefined>,
  everyMs: number = POLL_MS,
): Promise<void> {
  await poll(client, { everyMs, read: problem }, (text, elapsedMs) => {
    if (text === undefined) return true;
    if (elapsedMs < timeoutMs) return undefined;
    throw new SwarmError("FailedPrecondition", `after ${printDuration(timeoutMs)}, ${text}`);
  });
}

/** Waits until the same tasks have been healthy for the monitor period. */
export function untilHealthy(move: Move, read: () => Promise<Health>): Promise<void> {
  const { client, monitorMs = 0 } = move;
  let steady: { readonly ids: string; readonly sinceMs: number } | undefined;
  const check = async (): Promise<string | undefined> => {
    const { problem, taskIds } = await read();
    const [ids, nowMs] = [taskIds.toSorted().join(), client.clock.monotonicMs()];
    steady = problem !== undefined ? undefined : steady?.ids === ids ? steady : { ids, sinceMs: nowMs };
    return steady !== undefined && nowMs - steady.sinceMs >= monitorMs
      ? undefined
      : (problem ?? "tasks keep restarting");
  };
  return until({ ...move, timeoutMs: move.timeoutMs + monitorMs }, check, HEALTH_POLL_MS);
}
