// Tests how node commands show a locked manager.

import assert from "node:assert/strict";
import { test } from "node:test";
import { prettyNode } from "../../../../../deploy/cli/node/pretty.ts";
import { ListNodesResponse } from "../../../../../proto/gen/control.ts";
import { InfoResponse } from "../../../../../proto/gen/local.ts";
import { Node, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { normalizeNode } from "../../../../../proto/model/objects.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";

test("a locked manager is Down for monitoring scripts, and its manager status is Locked", async () => {
  const status = { state: NodeStatus_State.DOWN, locked: true };
  const node = Node.create({ description: { hostname: "m3" }, status, managerStatus: {} });
  const { err, out } = await runCommand(["node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}"], {
    local: { info: () => Promise.resolve(InfoResponse.create()) },
    control: { listNodes: () => ReadableStream.from([{ ...ListNodesResponse.create(), nodes: [node] }]) },
  });
  assert.equal(out, "Down Locked\n");
  assert.match(err, /"tsswarm swarm unlock" on m3/);
  assert.match(prettyNode(normalizeNode(node)), /State:\s+Down.*Raft Status:\s+Locked/s);
});
