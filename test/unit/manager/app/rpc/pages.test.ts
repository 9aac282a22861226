// Tests paginated lists over gRPC on a Unix socket. Message size does not grow with the cluster, and the leader yields
// between pages.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ACCESS } from "../../../../../manager/app/rpc/access.ts";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { createClient } from "../../../../../proto/rpc/client.ts";
import { MESSAGE_BYTES_MAX } from "../../../../../proto/rpc/limits.ts";
import { unixChannel } from "../../../../../proto/rpc/channel.ts";
import type { Client } from "../../../../../proto/rpc/methods.ts";
import { collectPages, paginate, batchesOf } from "../../../../../proto/rpc/pages.ts";
import { RpcServer, localCaller } from "../../../../../proto/rpc/server.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import {
  addCluster,
  addNode,
  addService,
  addTask,
  memoryStore,
  webSpec,
} from "../../../../support/manager/cluster-state.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

const never = new AbortController().signal;
const list = { filters: [] };
/** An environment variable so long that sixty of them exceed the message size limit. */
const LONG = `KEY=${"x".repeat(100_000)}`;

async function withControl(
  body: (deps: { readonly store: Store; readonly control: Client<typeof ControlService> }) => Promise<void>,
): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-pages-"));
  const store = memoryStore(systemClock);
  await addCluster(store);
  const handlers = createControl({
    ...leaderDefaults(),
    store,
    clock: systemClock,
    random: seededRandom(3),
    members: () => [],
    rotateTokens: (rootCa) => rootCa,
    streams: { connect: () => assert.fail("no stream is wanted here") },
  });
  const server = new RpcServer({ logger: silentLogger, callerOf: localCaller });
  server.add(ControlService, handlers, ACCESS.control);
  await server.listenUnix(join(dir, "control.sock"));
  const channel = unixChannel(join(dir, "control.sock"));
  try {
    await body({ store, control: createClient(ControlService, channel) });
  } finally {
    channel.close();
    await server.close(200);
    await rm(dir, { recursive: true });
  }
}

/** Encodes a text as one byte per letter. */
const letters = { encode: (text: string) => ({ finish: () => Buffer.from(text) }) };

test("a page has at most 200 items and one mebibyte, but always at least one item", () => {
  const small = Array.from({ length: 450 }, () => "x");
  assert.deepEqual(
    [...batchesOf(small, letters)].map((page) => page.length),
    [200, 200, 50],
  );
  const large = ["x".repeat(600_000), "x".repeat(400_000), "x".repeat(100_000), "x".repeat(2_000_000), "x"];
  assert.deepEqual(
    [...batchesOf(large, letters)].map((page) => page.map((text) => text.length)),
    [[600_000, 400_000], [100_000], [2_000_000], [1]],
  );
  assert.deepEqual([...batchesOf([], letters)], []);
  assert.deepEqual([...paginate([], letters)], [[]]);
});

test("lists too large for one message arrive complete, in order and from one state", async () => {
  await withControl(async ({ store, control }) => {
    await addNode(store, "n1");
    const ids = Array.from({ length: 60 }, (_, index) => `s${String(index).padStart(2, "0")}`);
    for (const id of ids) {
      const spec = { ...webSpec({ env: [LONG] }), name: id };
      await addService(store, id, { spec });
      await addTask(store, `t-${id}`, { serviceId: id, serviceName: id, spec: spec.task });
    }
    assert.ok(LONG.length * ids.length > MESSAGE_BYTES_MAX);
    const { services } = await collectPages(control.listServices(list, { signal: never }));
    assert.deepEqual(
      services.map(({ service, runningTasks }) => [service?.id, runningTasks]),
      ids.map((id) => [id, 1]),
    );
    const tasks: string[] = [];
    for await (const page of control.listTasks(list, { signal: never })) {
      tasks.push(...page.tasks.map(({ id }) => id));
      if (tasks.length < ids.length) await addTask(store, `t-later-${tasks.length}`, { serviceId: "s00" });
    }
    assert.deepEqual(
      tasks,
      ids.map((id) => `t-${id}`),
    );
    const watched = control.watch({ kinds: ["service"], serviceId: "", includePresent: true }, { signal: never });
    let seen = 0;
    for await (const { changes } of watched) {
      if (changes.length === 0) break;
      seen += changes.length;
    }
    assert.equal(seen, ids.length);
  });
});

test("an empty list is one page, and an invalid filter is rejected before any page", async () => {
  await withControl(async ({ control }) => {
    assert.deepEqual(await collectPages(control.listTasks(list, { signal: never })), { tasks: [] });
    assert.deepEqual(await collectPages(control.listNodes(list, { signal: never })), {
      nodes: [],
      warnings: [],
      programPorts: [],
      needsRotationIds: [],
    });
    const unknown = { filters: [{ key: "service", values: ["nobody"] }] };
    await assert.rejects(collectPages(control.listTasks(unknown, { signal: never })), { code: "NotFound" });
    const bad = { filters: [{ key: "colour", values: ["red"] }] };
    await assert.rejects(collectPages(control.listServices(bad, { signal: never })), { code: "InvalidArgument" });
  });
});

test("service and node filters combine when listing tasks", async () => {
  await withControl(async ({ store, control }) => {
    for (const id of ["n1", "n2"]) await addNode(store, id);
    for (const id of ["s1", "s2"]) {
      await addService(store, id, { spec: { ...webSpec(), name: id } });
      for (const nodeId of ["n1", "n2"])
        await addTask(store, `${id}-${nodeId}`, { serviceId: id, serviceName: id, nodeId });
    }
    const found = async (...filters: readonly (readonly [string, ...string[]])[]): Promise<readonly string[]> => {
      const request = { filters: filters.map(([key, ...values]) => ({ key, values })) };
      return (await collectPages(control.listTasks(request, { signal: never }))).tasks.map(({ id }) => id).sort();
    };
    assert.deepEqual(await found(["service", "s1"]), ["s1-n1", "s1-n2"]);
    assert.deepEqual(await found(["service", "s1", "s2"], ["node", "n2"]), ["s1-n2", "s2-n2"]);
    assert.deepEqual(await found(["node", "n1"]), ["s1-n1", "s2-n1"]);
    assert.deepEqual(await found(["node", "n1"], ["name", "s2"]), ["s2-n1"]);
  });
});
