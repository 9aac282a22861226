// Tests node updates whose leader steps down before it knows whether they were stored.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { changeNode } from "../../../../../deploy/cli/node/change.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { Node } from "../../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";

const { MANAGER, WORKER } = NodeRole;
const UNKNOWN = new SwarmError("Internal", "the change may or may not have been made");

/** Each read returns the next role. After the last one, there is no leader. */
function demote(roles: NodeRole[], drainWith: readonly string[] = []): ReturnType<typeof changeNode> {
  const control = {
    getNode: (): Promise<Node> => {
      const role = roles.shift();
      if (role === undefined) return Promise.reject(new SwarmError("Unavailable", "no leader"));
      return Promise.resolve(Node.create({ id: "n1", spec: { role, relay: true } }));
    },
    updateNode: () => Promise.reject(UNKNOWN),
  };
  const context = { control: () => Promise.resolve(control) } as unknown as Context;
  return changeNode(context, { ref: "n1", drainWith }, () => ({ role: WORKER, relay: undefined }));
}

test("a node update with an unknown outcome succeeds if the next leader has it", async () => {
  assert.equal((await demote([MANAGER, WORKER])).isChanged, true);
});

test("a node update's outcome stays unknown unless the node shows it", async () => {
  for (const roles of [[MANAGER, MANAGER], [MANAGER], [WORKER, WORKER]]) await assert.rejects(demote(roles), UNKNOWN);
  await assert.rejects(demote([MANAGER, WORKER], ["n2"]), UNKNOWN);
});
