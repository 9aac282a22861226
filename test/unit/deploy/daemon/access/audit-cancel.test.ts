// Tests the audit entry of `operation cancel`, which ends an upgrade or a reboot without their own call.

import assert from "node:assert/strict";
import { test } from "node:test";
import { auditedControl } from "../../../../../deploy/daemon/access/audit/control-calls.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import type { CancelOperationResponse } from "../../../../../proto/gen/operations.ts";

const LOCAL = { caller: { kind: "local" }, signal: new AbortController().signal } as const;

function audited(cancelOperation: () => Promise<CancelOperationResponse>) {
  const entries: unknown[] = [];
  const audit = { operation: (_caller: unknown, entry: unknown) => Promise.resolve(entries.push(entry)) };
  const control = auditedControl({ cancelOperation } as never, { audit } as never);
  return { entries, cancel: (ref: string) => control.cancelOperation({ ref }, LOCAL) };
}

test("a cancelled reboot is recorded by its full ID", async () => {
  const { cancel, entries } = audited(() => Promise.resolve({ id: "reboot-3f9a1c2e", kind: "reboot" }));
  await cancel("reb");
  assert.deepEqual(entries, [{ action: "reboot", target: "reboot-3f9a1c2e", detail: "cancel" }]);
});

test("a caller without the role gets the denial, whatever they name", async () => {
  const { cancel, entries } = audited(() => Promise.reject(new SwarmError("PermissionDenied", "denied")));
  await assert.rejects(cancel("unknown"), { code: "PermissionDenied" });
  assert.deepEqual(entries, []);
});
