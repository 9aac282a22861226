// Messages that share a writer do not affect each other.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Task } from "../../../../proto/gen/objects.ts";
import { encoded } from "../../../../proto/model/encoded.ts";

const task = Task.create({ id: "first", slot: 1 });

test("a later message leaves earlier bytes unchanged", () => {
  const bytes = encoded(Task, task);
  encoded(Task, { ...task, id: "other" });
  assert.deepEqual(bytes, Task.encode(task).finish());
});

test("a message that fails to encode leaves nothing in the next one", () => {
  encoded(Task, task);
  assert.throws(() => encoded(Task, { ...task, slot: -1 }), /invalid uint/);
  assert.deepEqual(encoded(Task, task), Task.encode(task).finish());
});
