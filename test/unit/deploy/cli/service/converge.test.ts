// Tests that the wait for a service ends when its monitor period does.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { converge } from "../../../../../deploy/cli/service/progress.ts";
import { ListNodesResponse, WatchMessage } from "../../../../../proto/gen/control.ts";
import { ServiceCluster } from "../../../../parity/support/service-front-ends.ts";

test("the wait ends if the monitor period expires between two readings of the clock", { timeout: 30_000 }, async () => {
  const cluster = await ServiceCluster.start();
  await cluster.create("cli", { cli: ["--update-monitor=2ms"] });
  cluster.fake.settle();
  const service = cluster.service("shop_web");
  const objects = [
    { $case: "service", value: service } as const,
    ...cluster.fake.running(service.id).map((value) => ({ $case: "task", value }) as const),
  ];
  let isChecked = false;
  const control = {
    async *watch(_: unknown, { signal }: { readonly signal: AbortSignal }): AsyncGenerator<WatchMessage> {
      yield WatchMessage.fromPartial({ changes: objects.map((object) => ({ object })) });
      await once(signal, "abort");
    },
    async *listNodes(): AsyncGenerator<ListNodesResponse> {
      isChecked = true;
      yield await Promise.resolve(ListNodesResponse.create());
    },
  };
  let nowMs = 0;
  const { signal } = new AbortController();
  const context = { control: () => Promise.resolve(control), signal, now: () => (nowMs += 1) } as unknown as Context;
  await converge(context, { serviceId: service.id, quiet: true });
  assert.ok(isChecked);
});
