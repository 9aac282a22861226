// Tests that the leader rejects a request only on the basis of the newest state, because a paused manager may wrongly
// believe that it still leads.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { CONTROL_READS, linearizableWrites } from "../../../../../manager/app/leader/linearizable.ts";
import { isNotApplied } from "../../../../../manager/persistence/store/not-applied.ts";
import { LOCAL } from "../../../../support/manager/manager-group.ts";

/** A service that knows a node only once the store is at version 2. */
function serviceOver(log: { readonly readBarrier: (at: { version: number }) => Promise<void> }): {
  readonly ask: () => Promise<string>;
  readonly calls: () => number;
} {
  const store = { version: 1 };
  let calls = 0;
  const renew = (_request: null, _context: CallContext): Promise<string> => {
    calls += 1;
    return store.version < 2
      ? Promise.reject(new SwarmError("PermissionDenied", "node n is not a member of this cluster"))
      : Promise.resolve("a certificate");
  };
  const service = linearizableWrites({ renew }, { store, log: { readBarrier: () => log.readBarrier(store) } });
  return { ask: () => service.renew(null, LOCAL), calls: () => calls };
}

test("a rejection based on stale state is withdrawn once the newest state arrives", async () => {
  const late = serviceOver({
    readBarrier: (store) => {
      store.version = 2;
      return Promise.resolve();
    },
  });
  assert.equal(await late.ask(), "a certificate");
  assert.equal(late.calls(), 2);
});

test("a rejection based on the newest state stands, and without a majority no rejection is final", async () => {
  const newest = serviceOver({ readBarrier: () => Promise.resolve() });
  await assert.rejects(newest.ask(), { code: "PermissionDenied" });
  assert.equal(newest.calls(), 1);
  const alone = serviceOver({
    readBarrier: () => Promise.reject(new SwarmError("Unavailable", "the cluster has no leader")),
  });
  await assert.rejects(alone.ask(), (error) => isNotApplied(error) && /no leader/.test(error.message));
});

test("every list is retried if the leader changes before it replies", () => {
  const lists = Object.keys(ControlService).filter((name) => name.startsWith("list") || name.startsWith("get"));
  assert.deepEqual(
    lists.filter((name) => !CONTROL_READS.some((read) => read === name)),
    [],
  );
});
