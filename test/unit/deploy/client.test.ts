// The client's fallback for a 0.1.0 daemon, which serves gRPC but no HTTP API.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ListNetworksResponse } from "../../../proto/gen/control.ts";
import { InfoResponse } from "../../../proto/gen/local.ts";
import { type CommandSetup, runCommand } from "../../support/cli/run-command.ts";

function local(isManager: boolean): NonNullable<CommandSetup["local"]> {
  const description = { hostname: "m1" };
  return { info: () => Promise.resolve(InfoResponse.create({ isManager, description, version: "0.1.0", images: 2 })) };
}

test("networks are listed, removed and pruned through the cluster's API", async () => {
  const removed: string[] = [];
  const batches = [["a"], ["b"]];
  const control: CommandSetup["control"] = {
    listNetworks: () =>
      ReadableStream.from([ListNetworksResponse.create({ networks: [{ spec: { name: "app", driver: "overlay" } }] })]),
    removeNetwork: ({ ref }) => {
      removed.push(ref);
      return Promise.resolve({ id: ref });
    },
    pruneNetworks: () => Promise.resolve({ removed: batches.shift() ?? [] }),
  };
  const run = async (...words: string[]) =>
    (await runCommand(["network", ...words], { local: local(true), control })).out;
  assert.equal(await run("ls", "--format", "{{.Name}} {{.Scope}}"), "app swarm\n");
  assert.deepEqual([await run("rm", "app"), removed], ["app\n", ["app"]]);
  assert.equal(await run("prune", "-f"), "Deleted Networks:\na\nb\n\n");
});

test("info prints the fields that the Info RPC has", async () => {
  const format = "{{.Name}} {{.ServerVersion}} {{.Images}} {{.ContainersRunning}} {{.Swarm.LocalNodeState}}";
  const ran = await runCommand(["info", "--format", format], { local: local(false) });
  assert.deepEqual(ran, { code: 0, err: "", out: "m1 0.1.0 2 0 inactive\n" });
});
