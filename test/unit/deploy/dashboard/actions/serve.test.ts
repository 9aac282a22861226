// Planning and running an action against a fake daemon: what is written, and what the page is told.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { DaemonClient } from "../../../../../deploy/client/client.ts";
import type { Action, ActionItem } from "../../../../../deploy/dashboard/api/actions.ts";
import { serveAction } from "../../../../../deploy/dashboard/server/actions/serve.ts";
import { type ErrorCode, SwarmError } from "../../../../../proto/base/errors.ts";
import { Node } from "../../../../../proto/gen/objects.ts";

const ACTIVATE: Action = { kind: "activate", node: "n1" };

class FakeDaemon {
  writes = 0;
  reads = 0;
  /** The node's label changes from this read on. */
  changesAtRead = Infinity;
  failure: ErrorCode | undefined;

  readonly control = {
    getNode: (): Promise<Node> => {
      const labels = { tier: ++this.reads >= this.changesAtRead ? "new" : "old" };
      return Promise.resolve(Node.create({ id: "n1", meta: { version: this.reads }, spec: { labels } }));
    },
    planNodeUpdate: () => Promise.resolve({ warnings: [] }),
    updateNode: (): Promise<Node> => {
      this.writes += 1;
      return this.failure ? Promise.reject(new SwarmError(this.failure, "no")) : Promise.resolve(Node.create());
    },
  };

  async last(token: string): Promise<ActionItem | undefined> {
    const client = { control: () => Promise.resolve(this.control) } as unknown as DaemonClient;
    const caller = { client, env: undefined, signal: new AbortController().signal };
    return (await Array.fromAsync(serveAction(caller, { action: JSON.stringify(ACTIVATE), token }))).at(-1);
  }

  async plan(): Promise<string> {
    const item = await this.last("");
    assert.equal(item?.type, "plan");
    return item.plan.token;
  }

  async run(token: string): Promise<string | undefined> {
    const item = await this.last(token);
    return item?.type === "result" ? item.result.kind : item?.type;
  }
}

test("a plan writes nothing, and its token runs the action although the status has changed", async () => {
  const daemon = new FakeDaemon();
  const token = await daemon.plan();
  assert.equal(daemon.writes, 0);
  assert.equal(await daemon.run(token), "done");
  assert.equal(daemon.writes, 1);
});

test("a changed specification gives a new plan, and a change during the run is rejected", async () => {
  for (const isRace of [false, true]) {
    const daemon = new FakeDaemon();
    const token = await daemon.plan();
    daemon.changesAtRead = daemon.reads * (isRace ? 2 : 1) + 1;
    assert.equal(await daemon.run(token), isRace ? "rejected" : "plan");
    assert.equal(daemon.writes, 0);
  }
});

test("a denied write changed nothing, and a lost one has an unknown outcome", async () => {
  const daemon = new FakeDaemon();
  const token = await daemon.plan();
  daemon.failure = "PermissionDenied";
  assert.equal(await daemon.run(token), "rejected");
  daemon.failure = "Unavailable";
  assert.equal(await daemon.run(token), "unknown");
});

test("only 16 actions are planned at once", async () => {
  const daemon = new FakeDaemon();
  const items = await Promise.all(Array.from({ length: 17 }, () => daemon.last("")));
  assert.equal(items.filter((item) => item?.type === "plan").length, 16);
  assert.match(JSON.stringify(items.at(-1)), /already planning 16 actions/);
  await daemon.plan();
});
