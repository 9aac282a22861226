// Tests the output of `tsswarm image push --to-nodes`, with and without a terminal.

import assert from "node:assert/strict";
import { PassThrough, Readable } from "node:stream";
import { test } from "node:test";
import { createDaemonClient } from "../../../../../deploy/client/client.ts";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { pushToNodes } from "../../../../../deploy/cli/image/to-nodes.ts";
import { type ControlService, SendImageMessage } from "../../../../../proto/gen/control.ts";
import { Image, type LocalService } from "../../../../../proto/gen/local.ts";
import type { Client } from "../../../../../proto/rpc/methods.ts";
import { bufferedText } from "../../../../support/buffered-text.ts";

const SAID: readonly SendImageMessage[] = [
  { nodeId: "1", nodeName: "w1", doneBytes: 5_000_000, totalBytes: 60_000_000 },
  { nodeId: "2", nodeName: "w2", ended: true, error: "no space left" },
  { nodeId: "1", nodeName: "w1", ended: true },
].map((message) => SendImageMessage.create(message));

async function push(options: {
  readonly quiet?: boolean;
  readonly isTTY?: boolean;
  readonly digest?: string;
}): Promise<{ readonly stdout: string; readonly stderr: string; readonly code: number }> {
  const { digest = "sha256:1", isTTY = false, quiet = false } = options;
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  let code = 0;
  const local = {
    inspectImage: () => Promise.resolve({ image: { ...Image.create({ digest }), tags: ["app:0", "app:1"] } }),
  };
  const control = {
    sendImage: (request: unknown) => {
      assert.deepEqual(request, { digest, name: "app:1", nodeRefs: ["w1", "w2"] });
      return Readable.from(SAID);
    },
  };
  const context: Context = {
    ...createDaemonClient({
      local: () => Promise.resolve(local as unknown as Client<typeof LocalService>),
      control: () => Promise.resolve(control as unknown as Client<typeof ControlService>),
      http: () => Promise.reject(new Error("nothing is asked of Docker's API")),
      signal: new AbortController().signal,
    }),
    takeSignals: () => undefined,
    signal: new AbortController().signal,
    stdin: Readable.from([""]),
    stdout: Object.assign(stdout, { isTTY }),
    stderr,
    env: {},
    now: () => 0,
    exit: (given) => (code = given),
  };
  await pushToNodes(context, "app:1", { nodes: ["w1", "w2"], quiet });
  return { stdout: bufferedText(stdout), stderr: bufferedText(stderr), code };
}

test("prints each node's result, and the exit status shows whether all have the image", async () => {
  assert.deepEqual(await push({}), {
    stdout: "w2: no space left\nw1: Image is there\napp:1: on 1 of 2 nodes\n",
    stderr: "",
    code: 1,
  });
  assert.match((await push({ isTTY: true })).stdout, /w1: Transferring 5MB\/60MB/);
  assert.deepEqual(await push({ quiet: true }), { stdout: "", stderr: "w2: no space left\n", code: 1 });
  await assert.rejects(push({ digest: "" }), /load it again/);
});
