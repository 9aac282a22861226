// Tests the text that users see for a thrown value.

import assert from "node:assert/strict";
import { test } from "node:test";
import { errorText } from "../../../../proto/base/errors.ts";

test("a failed cleanup does not hide the error that came first", () => {
  const fail = (message: string) => assert.fail(message);
  const run = () => {
    using undo = new DisposableStack();
    undo.defer(() => fail("the directory is busy"));
    undo.defer(() => fail("the cgroup is busy"));
    fail("the disk is full");
  };
  assert.throws(run, (error) => error instanceof SuppressedError && errorText(error) === "the disk is full");
});
