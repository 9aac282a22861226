// Calls that change nodes or a backup destination, but not the cluster's state, have entries of their own.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import type { GateDeps } from "../../../../../deploy/daemon/access/deps.ts";
import { Gate } from "../../../../../deploy/daemon/access/gate.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";

function open(control: object) {
  const entries: object[] = [];
  const record = (_caller: unknown, entry: object): number => entries.push(entry);
  return { entries, control: new Gate({ control, audit: { access: record } } as unknown as GateDeps).control };
}

test("an image that is sent to nodes is recorded once, even if the caller does not wait for the end", async () => {
  const { control, entries } = open({ sendImage: () => Readable.from([{}, {}, {}]) });
  const request = { name: "web:1", digest: "sha256:aa", nodeRefs: ["w1"] };
  const messages = control.sendImage(request, LOCAL)[Symbol.asyncIterator]();
  await messages.next();
  await messages.next();
  assert.deepEqual(entries, [{ action: "send", target: "image web:1", detail: "sha256:aa to w1" }]);
});

test("pruning and unlocking a destination are recorded, and checking it is not", async () => {
  const progress = [{ waiting: "for a backup" }, { isDone: true, removed: 2 }];
  const { control, entries } = open({ maintainBackupDestination: () => Readable.from(progress) });
  for (const action of [
    { $case: "check", value: {} },
    { $case: "prune", value: {} },
    { $case: "unlock", value: { force: true } },
  ] as const)
    await Array.fromAsync(control.maintainBackupDestination({ destination: "s3", action }, LOCAL));
  assert.deepEqual(entries, [
    { action: "prune", target: "destination s3", detail: "2 removed" },
    { action: "unlock", target: "destination s3", detail: "2 removed" },
  ]);
});
