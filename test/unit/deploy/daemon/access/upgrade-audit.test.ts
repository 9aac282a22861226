// An upgrade installs code as root, so its packages are audited even if the caller never gets a response.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { GateDeps } from "../../../../../deploy/daemon/access/deps.ts";
import { Gate } from "../../../../../deploy/daemon/access/gate.ts";
import { StartUpgradeRequest } from "../../../../../proto/gen/maintenance.ts";
import { NEW, OLD, packageOf } from "../../../../support/clusters/fake-host.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";

test("audits the packages of an upgrade, but not a plan or a rejected request", async () => {
  const entries: unknown[] = [];
  const startUpgrade = ({ plan, version }: StartUpgradeRequest): Promise<unknown> =>
    plan && version === NEW ? Promise.resolve({}) : Promise.reject(new Error(plan ? "rejected" : "lost"));
  const audit = { operation: (_caller: unknown, entry: unknown) => entries.push(entry) };
  const { control } = new Gate({ control: { startUpgrade }, audit } as unknown as GateDeps);
  const request = StartUpgradeRequest.create({ version: NEW, packages: [packageOf(NEW)] });
  await control.startUpgrade({ ...request, plan: true }, LOCAL);
  await assert.rejects(control.startUpgrade({ ...request, version: OLD }, LOCAL), /rejected/);
  await assert.rejects(control.startUpgrade(request, LOCAL), /lost/);
  assert.deepEqual(entries, [{ action: "upgrade", target: NEW, detail: `${NEW} deb amd64 sha256:${"a".repeat(64)}` }]);
});
