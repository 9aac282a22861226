// Adds and removes the record that protects a stack. manager/mechanisms/calls/protected-stacks.ts has the rule.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { notFound } from "../../../proto/base/errors.ts";
import { type SetStackProtectionRequest, StackProtection } from "../../../proto/gen/stack-protection.ts";
import { hasEnded, withMeta } from "../../../proto/model/service/stack.ts";
import { isProtected } from "../../mechanisms/calls/protected-stacks.ts";
import { checkName } from "../../mechanisms/validation/names.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { checkNotExpired, expiryOf, putExpiry } from "../services/ownership/stack-expiry.ts";
import { hasRemains } from "./project/record.ts";
import { type Turn, write } from "./rollout/turn.ts";

/** A node reports a volume's removal before it reports the entry in its trash, so the record outlasts that gap. */
const UNUSED_MS = 300_000;

/** Throws NotFound if nothing of the stack exists. Repeating a request changes nothing. */
export function setStackProtection(tx: WriteTx, request: SetStackProtectionRequest): void {
  const { stack } = request;
  checkName({ path: "stack name", value: stack });
  const [record] = tx.stackProtections.byStack(stack);
  if (record === undefined && !isInUse(tx, stack)) throw notFound(`nothing found in stack: ${stack}`);
  if (request.isProtected) {
    const expiry = expiryOf(tx, stack);
    if (expiry !== undefined) checkNotExpired(expiry);
    putExpiry(tx, stack, undefined);
    putProtection(tx, { stack, deploymentId: "" });
  } else if (record !== undefined) tx.stackProtections.remove(record.id);
}

/** Previews are deployed from the same files as production, so the key does not apply to a stack with an expiry. */
export function protectByDeploy(tx: WriteTx, { id, stack }: Readonly<Record<"id" | "stack", string>>): void {
  if (!isProtected(tx, stack) && expiryOf(tx, stack) === undefined) putProtection(tx, { stack, deploymentId: id });
}

/** Records the end of the deploy that protected the stack, and deletes an unused record. Returns when to repeat it. */
export function settleProtection(run: Pick<Turn, "limit" | "now" | "tx">, stack: string): UnixMs | null {
  const { now, tx } = run;
  const [record] = tx.stackProtections.byStack(stack);
  const pending = tx.deployments.get(record?.deploymentId ?? "");
  if (record === undefined || (pending !== undefined && !hasEnded(pending))) return null;
  const unusedAtMs = isInUse(tx, stack) ? 0 : record.unusedAtMs || now;
  const untilMs = unusedAtMs === 0 ? null : unusedAtMs + UNUSED_MS;
  if (!isProtected(tx, stack) || (untilMs !== null && untilMs <= now)) {
    write(run, () => tx.stackProtections.remove(record.id));
    return null;
  }
  if (record.deploymentId !== "" || unusedAtMs !== record.unusedAtMs)
    write(run, () => tx.stackProtections.update({ ...record, deploymentId: "", unusedAtMs }));
  return untilMs;
}

function putProtection(tx: WriteTx, { deploymentId, stack }: Pick<StackProtection, "deploymentId" | "stack">): void {
  const [record] = tx.stackProtections.byStack(stack);
  if (record === undefined)
    tx.stackProtections.create(withMeta(StackProtection.create({ id: `protection-${stack}`, stack, deploymentId })));
  else if (record.deploymentId !== deploymentId) tx.stackProtections.update({ ...record, deploymentId });
}

function isInUse(view: ReadTx, stack: string): boolean {
  return view.trashItems.byStack(stack).length > 0 || hasRemains(view, stack);
}
