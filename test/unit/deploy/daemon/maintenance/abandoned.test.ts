// A node ends an upgrade whose order is gone, which all later upgrades and reboots wait for.

import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { endOtherUpgrade } from "../../../../../deploy/daemon/maintenance/upgrade.ts";

test("a package that was installed by hand after a rollback stays", async (t) => {
  using dir = mkdtempDisposableSync(`${tmpdir()}/host-`);
  const [previous, next, installed] = ["1", "2", "3"].map((version) => ({ version }));
  writeFileSync(`${dir.path}/upgrade.json`, JSON.stringify({ id: "u1", prepared: { next, previous } }));
  const installer = { status: () => ({ id: "u1", phase: "rolled-back", error: "" }), finish: t.mock.fn() };
  const deps = { stateDir: dir.path, installed, installer, packages: { keepOnly: t.mock.fn() } };
  assert.equal(await endOtherUpgrade(deps as never, "u2", t.signal), true);
  assert.equal(installer.finish.mock.callCount(), 1);
});
