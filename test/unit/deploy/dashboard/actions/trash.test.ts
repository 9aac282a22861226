// The trash's view and actions against a fake daemon: what they send, and how far a failed one says that it got.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { DaemonClient } from "../../../../../deploy/client/client.ts";
import type { Action, ActionItem } from "../../../../../deploy/dashboard/api/actions.ts";
import { type Stage, watchedClient } from "../../../../../deploy/dashboard/server/actions/client.ts";
import { failedResult } from "../../../../../deploy/dashboard/server/actions/run.ts";
import type { ViewContext } from "../../../../../deploy/dashboard/server/handlers.ts";
import { TRASH_VIEWS } from "../../../../../deploy/dashboard/server/views/trash.ts";
import { preconditionError } from "../../../../../proto/base/errors.ts";
import { RestoreTrashRequest, TrashRow } from "../../../../../proto/gen/trash-control.ts";
import { RecordingDaemon } from "./recording-daemon.ts";

const id = "a".repeat(25);
const PURGE: Action = { kind: "trash-purge", id };

/** Its trash has one volume, until that is purged. */
function daemonWith(values: Partial<TrashRow> = {}): RecordingDaemon {
  const daemon = new RecordingDaemon();
  const row = TrashRow.create({ id, name: "data", kind: "volume", nodes: ["a"], itemIds: [id, "replica"], ...values });
  async function* listTrash(): AsyncGenerator<object> {
    yield await Promise.resolve({ rows: daemon.requestsOf("purgeTrash").length > 1 ? [] : [row] });
  }
  Object.assign(daemon.control, { listTrash });
  return daemon;
}

async function run(daemon: RecordingDaemon, action: Action, typedName = ""): Promise<ActionItem | undefined> {
  const planned = (await daemon.serve(action)).at(-1);
  return planned?.type === "plan"
    ? (await daemon.serve(action, { token: planned.plan.token, typedName })).at(-1)
    : planned;
}

test("the view names each row and the nodes that are down", async () => {
  const { control } = daemonWith({ unreachableNodes: ["a"] });
  assert.partialDeepStrictEqual(await TRASH_VIEWS.trash.load({ control } as ViewContext, {}), {
    rows: [{ id, subject: "volume data", nodes: ["a (down)"] }],
    total: 1,
  });
});

test("a restore sends the row's ID, and never overwrites", async () => {
  const daemon = daemonWith();
  const action: Action = { kind: "trash-restore", id, as: "old" };
  assert.deepEqual((await daemon.serve(action))[0], {
    type: "command",
    command: `tsswarm trash restore --as=old ${id}`,
  });
  assert.partialDeepStrictEqual(await run(daemon, action), { result: { kind: "done" } });
  assert.deepEqual(daemon.requestsOf("restoreTrash"), [RestoreTrashRequest.create({ ref: id, target: "old" })]);
});

test("a purge needs the row's full ID and its typed name", async () => {
  const daemon = daemonWith();
  for (const [ref, typedName] of [
    [id, ""],
    ["data", "data"],
    ["", "data"],
  ] as const)
    assert.partialDeepStrictEqual(await run(daemon, { ...PURGE, id: ref }, typedName), {
      result: { kind: "rejected" },
    });
  assert.deepEqual(daemon.requestsOf("purgeTrash"), []);
  assert.partialDeepStrictEqual(await run(daemon, PURGE, "data"), { result: { kind: "done" } });
  assert.deepEqual(daemon.requestsOf("purgeTrash").at(-1), { itemIds: [id, "replica"] });
});

test("a purge fails if the row left the trash meanwhile, because its data may be in a merged one", async () => {
  const daemon = daemonWith();
  Object.assign(daemon.control, { purgeTrash: () => Promise.resolve({ skippedIds: [id, "replica"] }) });
  assert.match(JSON.stringify(await run(daemon, PURGE, "data")), /volume data left the trash before it was purged/);
});

test("a purge that stops at a node that is down has changed nothing", async () => {
  const last = await run(daemonWith({ unreachableNodes: ["a"] }), PURGE, "data");
  assert.partialDeepStrictEqual(last, { result: { kind: "rejected" } });
});

test("once a stack's volumes are being restored, the action is neither accepted nor without effect", async () => {
  const stages: Stage[] = [];
  const fake = { control: () => Promise.resolve({ restoreTrash: () => Promise.resolve({ restores: [{}] }) }) };
  const watch = { pinned: undefined, writes: [], onStage: (stage: Stage) => void stages.push(stage) };
  const control = await watchedClient(fake as unknown as DaemonClient, watch).control();
  const call = { signal: new AbortController().signal };
  for (const beginsStack of [false, true])
    await control.restoreTrash(RestoreTrashRequest.create({ beginsStack }), call);
  assert.deepEqual(stages, ["sent", "begun"]);
  assert.equal(failedResult("begun", preconditionError("no")).kind, "failed");
});
