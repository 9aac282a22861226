// Which bad values of service flags are usage errors (exit status 125), and which fail the command (1).

import assert from "node:assert/strict";
import { test } from "node:test";
import { Command } from "commander";
import { readCommandLine } from "../../../../../deploy/cli/command-line.ts";
import { addFlags } from "../../../../../deploy/cli/service/flags/flags.ts";
import { ServiceCluster } from "../../../../parity/support/service-front-ends.ts";

function read(flag: string) {
  const program = new Command("tsswarm");
  addFlags(program.command("create"), "create");
  return readCommandLine(program, ["create", flag]);
}

test("a malformed value is a usage error", () => {
  for (const flag of [
    "--replicas=-1",
    "--replicas=4294967296",
    "--max-concurrent=many",
    "--max-concurrent=100001",
    "--min-available=100001",
    "--concurrency-policy=queue",
    "--limit-pids=-2",
    "--health-retries=1000001",
    "--strategy=random",
  ])
    assert.throws(() => read(flag), { exitCode: 125 }, flag);
});

test("a count above the managers' limit fails the command", async () => {
  const cluster = await ServiceCluster.start();
  for (const [flag, message] of [
    ["--replicas=100001", /replicated\.replicas 100001 /],
    ["--limit-pids=4194305", /task\.limits\.pids 4194305 /],
  ] as const) {
    read(flag);
    await assert.rejects(cluster.create("cli", { cli: [flag] }), { message });
  }
});
