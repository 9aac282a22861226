// Follows long operations until they end, across leader changes. It only reads, so interrupting it affects none.

import { unlessCode } from "../../../../proto/base/errors.ts";
import { type Operation, Operation_State as State } from "../../../../proto/gen/operations.ts";
import { operationLine } from "../../describe/operation.ts";
import { OUTAGE_MS, lostContact, poll } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { getOperation, listOperations } from "../../queries/operations.ts";
import { MAINTENANCE_OUTAGE_MS } from "../maintenance/follow.ts";

const POLL_MS = 500;

/** The operation was seen for the first time, or what it does or waits for has changed. */
export interface OperationProgress {
  readonly kind: "operation";
  readonly operation: Operation;
}

/** An operation that no longer runs. */
export type Ending =
  | { readonly kind: "ended"; readonly operation: Operation }
  /** The managers have dropped its record, so its outcome is unknown. `operation` is as it was last seen. */
  | { readonly kind: "gone"; readonly operation: Operation };

interface Followed {
  /** Undefined follows all that run, including those that start meanwhile. */
  readonly operations: readonly Operation[] | undefined;
  readonly onEnd: (ending: Ending) => void;
}

export async function followOperations(
  client: OperationClient,
  { onEnd, operations }: Followed,
  onProgress: OnProgress<OperationProgress>,
): Promise<void> {
  const running = new Map<string, Operation>();
  const record = (operation: Operation): void => {
    const last = running.get(operation.id);
    if (operation.state !== State.RUNNING) {
      running.delete(operation.id);
      onEnd({ kind: "ended", operation });
      return;
    }
    running.set(operation.id, operation);
    if (last === undefined || operationLine(last) !== operationLine(operation))
      onProgress({ kind: "operation", operation });
  };
  for (const operation of operations ?? []) record(operation);
  if (operations !== undefined && running.size === 0) return;
  const options = {
    read: () => readCurrent(client, { known: [...running.keys()], includesNew: operations === undefined }),
    everyMs: POLL_MS,
    isFirstCall: operations === undefined,
    outageMs: () => (running.values().some(restartsManagers) ? MAINTENANCE_OUTAGE_MS : OUTAGE_MS),
    outageError: lostContact('operations continue once they are back: see "tsswarm operation ls"'),
  };
  await poll(client, options, (current) => {
    for (const [id, operation] of running) {
      if (current.has(id)) continue;
      running.delete(id);
      onEnd({ kind: "gone", operation });
    }
    for (const operation of current.values()) record(operation);
    return running.size === 0 || undefined;
  });
}

/** Returns operations by ID. The list has only running ones, so the outcome of any other takes a call of its own. */
async function readCurrent(
  client: OperationClient,
  { includesNew, known }: { readonly known: readonly string[]; readonly includesNew: boolean },
): Promise<ReadonlyMap<string, Operation>> {
  const listed = (await listOperations(client)).filter(({ id }) => includesNew || known.includes(id));
  const current = new Map(listed.map((operation) => [operation.id, operation]));
  for (const id of known) {
    const operation = current.get(id) ?? (await getOperation(client, id).catch(unlessCode("NotFound")));
    if (operation !== undefined) current.set(id, operation);
  }
  return current;
}

function restartsManagers({ kind }: Operation): boolean {
  return kind === "upgrade" || kind === "reboot";
}
