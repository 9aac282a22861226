// The flags of `tsswarm dashboard`, and the cluster that it stays with.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { selectedSource } from "../../../../../deploy/cli/dashboard/source.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";

test("dashboard rejects invalid and conflicting flags", async () => {
  for (const [flags, error] of [
    [["--port", "65536"], /--port/],
    [["--link", "--port", "1"], /conflicting options: --link/],
    [["--ca", "--lab", "a"], /conflicting options: --ca/],
    [["--ca"], /this context has no CA certificate/],
  ] as const) {
    const { code, err } = await runCommand(["dashboard", ...flags]);
    assert.equal(code, 1);
    assert.match(err, error);
  }
  assert.throws(() => selectedSource({ node: "w1", env: {} }), /remove --node/);
});

test("dashboard --link prints only the link on standard output", async () => {
  const url = "https://m1:7443/#sign-in=a";
  for (const usesUserCa of [true, false]) {
    const local = { createDashboardLink: () => Promise.resolve({ url, usesUserCa }) };
    const { err, out } = await runCommand(["dashboard", "--link"], { local });
    assert.equal(out, `${url}\n`);
    assert.equal(err.includes("dashboard --ca"), usesUserCa);
  }
});

test("the dashboard stays with the context that was current at its start", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/tsswarm-dashboard-`);
  t.after(() => rmSync(dir, { recursive: true }));
  writeFileSync(`${dir}/current-context`, "first");
  const { cluster, connect } = selectedSource({ env: { TSSWARM_CONFIG_DIR: dir } });
  writeFileSync(`${dir}/current-context`, "second");
  assert.equal(cluster, "first");
  await assert.rejects(connect(t.signal).local(), /"first"/);
});
