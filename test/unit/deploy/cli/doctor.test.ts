// `tsswarm doctor` on this host.

import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { runCommand } from "../../../support/run-command.ts";

test("the state directory check keeps the name that scripts select on", { timeout: 30_000 }, async () => {
  const { out } = await runCommand(["doctor", "--state-dir", tmpdir(), "--format", "json"]);
  assert.equal((JSON.parse(out) as { name: string }[]).at(-1)?.name, "state folder");
});
