// Tests `tsswarm whatif` and the dashboard's prediction against the real handler.

import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeFailure } from "../../../../deploy/dashboard/server/views/nodes/whatif.ts";
import { handleWhatIf } from "../../../../manager/features/whatif/handler.ts";
import { type CommandOutcome, runCommand } from "../../../support/cli/run-command.ts";
import { VolumeCluster, local } from "../../../support/clusters/volume-cluster.ts";
import { whatIfDeps } from "../../../support/clusters/whatif.ts";
import type { WhatIfRequest } from "../../../../proto/gen/whatif.ts";

const { signal } = new AbortController();
const cluster = new VolumeCluster();
cluster.start("db", [local("data")]);
cluster.start("web", []);
for (const [id, zone] of Object.entries({ a: "east", b: "East", c: "west" }))
  cluster.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, labels: { zone } } }));
const control = { whatIf: (request: WhatIfRequest) => handleWhatIf(whatIfDeps(cluster), request, signal) };
const run = (...words: string[]): Promise<CommandOutcome> => runCommand(["whatif", ...words], { control });

test("the exit status is 1 only if something is lost", async () => {
  for (const [down, code, text] of [
    [["host-c"], 0, /^Nothing that works now is affected\.\n$/],
    [["host-b"], 0, /^RECOVERS +web +1 of 1 task restarts/],
    [["b", "--down", "a"], 1, /^LOST +db .*\n +Remedy: .*\nLOST +volume data .*\n.*\nRECOVERS +web/],
    [["node.labels.zone==east"], 1, /^LOST +db .*RECOVERS +web/s],
  ] as const) {
    const outcome = await run("--down", ...down);
    assert.match(outcome.out, text);
    assert.equal(outcome.code, code);
  }
});

test("--each tries the nodes, and the zones that have several", async () => {
  const { out } = await run("--each");
  assert.deepEqual(out.match(/(?<=^If ).*(?= fails:$)/gm), ["host-a", "host-b", "host-c", "node.labels.zone==east"]);
  const json = await run("--each", "--format", "json");
  assert.partialDeepStrictEqual(JSON.parse(json.out.split("\n")[0] ?? ""), {
    Scenario: "host-a",
    Outcome: "lost",
    Name: "db",
  });
  assert.equal(json.code, 1);
});

test("a request that selects nothing is an error", async () => {
  for (const [words, message] of [
    [[], /either --down or --each/],
    [["--each", "--down", "a"], /either --down or --each/],
    [["--down", ""], /1 to 1000 characters/],
    [["--down", "c", "--down", "nowhere"], /nowhere/],
    [["--down", "node.labels.zone==north"], /no node meets/],
    [["--down", "zone==east"], /invalid constraint/],
    [["--down", "zone=east"], /KEY==VALUE/],
  ] as const) {
    const { code, err } = await run(...words);
    assert.match(err, message);
    assert.notEqual(code, 0);
  }
});

test("the dashboard shows the impacts of its node with their remedies", async () => {
  const client = { control: () => Promise.resolve(control) } as unknown as Parameters<typeof nodeFailure>[0]["client"];
  const lines: string[] = [];
  for (const id of "abc")
    for await (const { impacts } of nodeFailure({ client, signal }, { id }))
      for (const { remedy, status, subject } of impacts) {
        lines.push(`${id}: ${status.tone} ${status.label} ${subject}`);
        assert.notEqual(remedy, "");
      }
  assert.deepEqual(lines, ["a: error Lost db", "a: error Lost volume data", "b: ok Recovers web"]);
});
