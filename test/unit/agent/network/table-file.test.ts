// Tests that the saved network table has each change without waiting for the next rewrite.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { TableFile } from "../../../../agent/network/table/table-file.ts";
import { NetworkTableCopy } from "../../../../agent/network/table/table.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../proto/base/log.ts";
import { NetworkTableChange_Action as Action, NetworkTableMessage } from "../../../../proto/gen/networks.ts";
import { eventually } from "../../../cluster/support/timeouts.ts";

test("changes are saved at once, and a torn append loses only itself", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/table-`);
  t.after(() => rmSync(dir, { recursive: true }));
  const path = `${dir}/table`;
  const file = new TableFile({ dir, clock: { ...systemClock, after: () => () => undefined }, logger });
  const table = new NetworkTableCopy();
  const size = () => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  const change = async (action: Action, taskId: string) => {
    const [before, appliesTo] = [size(), table.sequence];
    const changes = [{ action, item: { $case: "endpoint", value: { taskId, name: "x".repeat(200) } } }];
    const changed = table.take(NetworkTableMessage.fromPartial({ appliesTo, resultsIn: appliesTo + 1, changes }));
    file.note(table, changed);
    await eventually(() => (size() > before ? true : undefined));
  };
  const idsIn = (message: NetworkTableMessage) => {
    const copy = new NetworkTableCopy();
    copy.take(message);
    return [...copy.endpoints.keys()];
  };
  await change(Action.UPDATE, "a");
  await change(Action.UPDATE, "b");
  await change(Action.REMOVE, "a");
  const intact = size();
  await change(Action.UPDATE, "c");
  const bytes = readFileSync(path);
  assert.deepEqual(idsIn(await file.read()), ["b", "c"]);
  assert.deepEqual(idsIn(NetworkTableMessage.decode(bytes)), ["b", "c"], "as earlier releases read it");
  for (let length = intact; length < bytes.length; length += 1) {
    writeFileSync(path, bytes.subarray(0, length));
    assert.deepEqual(idsIn(await file.read()), ["b"], `${length} bytes`);
  }
});

test("earlier releases cannot decode a table while it has an encrypted network", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/table-`);
  t.after(() => rmSync(dir, { recursive: true }));
  const file = new TableFile({ dir, clock: { ...systemClock, after: () => () => undefined }, logger });
  const table = new NetworkTableCopy();
  const save = async (encrypted: boolean) => {
    const changes = [{ item: { $case: "network", value: { id: "n", encrypted } } } as const];
    const changed = table.take(NetworkTableMessage.fromPartial({ complete: true, resultsIn: 1, changes }));
    assert.ok(changed);
    file.note(table, changed);
    await file.flush();
    assert.deepEqual(await file.read(), NetworkTableMessage.decode(table.encode()));
    return readFileSync(`${dir}/table`);
  };
  const [guarded, plain] = [await save(true), await save(false)];
  assert.throws(() => NetworkTableMessage.decode(guarded), /wire type/);
  assert.equal(NetworkTableMessage.decode(plain).changes.length, 1);
});
