// Tests `image push --to-nodes` on the leader: each node gets its own request, may fetch the image while it lasts, and
// reports the result.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { TaskStreams } from "../../../../manager/mechanisms/calls/query-nodes.ts";
import { sendImage } from "../../../../manager/features/image-transfers/send-image.ts";
import type { SendImageMessage } from "../../../../proto/gen/control.ts";
import { NodeStatus, NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import { addNode, memoryStore } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const LOCAL: CallContext = { caller: { kind: "local" }, signal: new AbortController().signal };
const digest = `sha256:${"a".repeat(64)}`;

test("each node has access for the duration of its transfer, and one failure does not stop the others", async () => {
  const store = memoryStore(new ManualClock());
  for (const id of ["n1", "n2"]) await addNode(store, id);
  await addNode(store, "n3", { status: { ...NodeStatus.create(), state: NodeStatus_State.DOWN } });
  const rights = new Set<string>();
  const connect: TaskStreams["connect"] = async function* ({ nodeId }, { open }) {
    await Promise.resolve();
    assert.deepEqual(open.kind, { $case: "image", value: { digest, name: "app:latest", isReplica: false } });
    assert.ok(rights.has(nodeId));
    yield { frame: { $case: "imageReceived", value: { doneBytes: 5, totalBytes: 10 } } };
    if (nodeId === "n2") yield { frame: { $case: "error", value: { code: "NotFound", message: "the disk is full" } } };
    else yield { frame: { $case: "exit", value: { code: 0 } } };
  };
  const imageRights = {
    takesPart: (nodeId: string) => nodeId !== "n4",
    send: (nodeId: string, image: string): (() => void) => {
      assert.equal(image, digest);
      rights.add(nodeId);
      return () => rights.delete(nodeId);
    },
  };
  const send = async (...nodeRefs: readonly string[]): Promise<readonly SendImageMessage[]> => {
    const said: SendImageMessage[] = [];
    const deps = { store, streams: { connect }, imageRights };
    for await (const message of sendImage(deps, { digest, name: "app", nodeRefs: [...nodeRefs] }, LOCAL))
      said.push(message);
    return said;
  };
  const all = await send();
  assert.deepEqual(
    all.filter(({ ended }) => ended).map(({ error, nodeName }) => [nodeName, error]),
    [
      ["host-n1", ""],
      ["host-n2", "the disk is full"],
    ],
  );
  assert.equal(all.filter(({ doneBytes }) => doneBytes === 5).length, 2);
  assert.equal(rights.size, 0);
  assert.deepEqual(
    (await send("host-n3", "n3")).map(({ error }) => error),
    ["it is down"],
  );
  await addNode(store, "n4");
  assert.match((await send("n4"))[0]?.error ?? "", /it has not reported that it can fetch images/);
  await assert.rejects(send("n9"), { code: "NotFound" });
});
