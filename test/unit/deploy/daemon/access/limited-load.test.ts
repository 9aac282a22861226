// What a viewer or deployer cannot take from others: the daemon's thread, the history's readers and the audit log.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import type { GateDeps } from "../../../../../deploy/daemon/access/deps.ts";
import { Gate } from "../../../../../deploy/daemon/access/gate.ts";
import { UserDirectory } from "../../../../../manager/lifecycle/users/directory.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { StreamFrame } from "../../../../../proto/gen/streams.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { filtersQuery } from "../../../../support/servers/api-client.ts";
import { markedCluster } from "./marked-cluster.ts";
import { markedDaemon } from "./marked-daemon.ts";

const marked = await markedCluster();
const { call, gate } = markedDaemon(marked);
const { as, cluster, earlierMs } = marked;

test("a viewer's patterns cannot block the daemon", async () => {
  const lists = (values: readonly string[], role: "viewer" | "admin"): readonly (() => Promise<unknown>)[] => {
    const request = { filters: [{ key: "name", values }], sizes: false };
    const past = { atMs: earlierMs, method: "listNetworks" };
    const bytes = ControlService.listNetworks.requestSerialize(request);
    return [
      () => collectPages(gate.control.listNetworks(request, as[role])),
      () => Array.fromAsync(gate.control.listClusterVolumes(request, as[role])),
      () => Array.fromAsync(gate.local.readPast({ ...past, request: bytes }, as[role])),
      () => call(role, `GET /networks?${filtersQuery({ name: [...values], scope: ["local"] })}`),
    ];
  };
  for (const values of [["(.*.*.*.*)*!"], Array.from({ length: 17 }, (_, at) => `n${at}`)])
    for (const list of lists(values, "viewer")) await assert.rejects(list, { code: "PermissionDenied" });
  for (const list of [...lists(["^shop_|back$"], "viewer"), ...lists(["^shop_.*"], "admin")]) await list();
});

test("viewers' history queries wait for each other, and leave readers for an admin", async () => {
  const open = (context: CallContext): Promise<unknown> => gate.local.openPast({ atMs: earlierMs }, context);
  const diff = (): Promise<unknown> => Array.fromAsync(gate.local.diffPast({ sinceMs: earlierMs }, as.viewer));
  await Promise.all([...Array.from({ length: 40 }, () => [open(as.viewer), diff()]).flat(), open(as.admin)]);
});

test("a malformed history query is the caller's error", async () => {
  const request = { atMs: earlierMs, method: "getService", request: Buffer.from([0x0a, 0xff]) };
  await assert.rejects(Array.fromAsync(gate.local.readPast(request, as.viewer)), { code: "InvalidArgument" });
});

test("one viewer's streams of events leave readers for others", async () => {
  const nowS = Math.floor(cluster.clock.now() / 1_000);
  const following = Array.from({ length: 30 }, () => call("viewer", `GET /events?extended=1&until=${nowS + 5}`));
  await cluster.live(1_000);
  for (const role of ["admin", "owner"] as const) assert.match(await call(role, `GET /events?until=${nowS}`), /shop/);
  await cluster.live(10_000);
  const rejected = (await Promise.all(following)).filter((text) => text.includes('{"Error":"user viewer has 8'));
  assert.equal(rejected.length, 22);
  assert.match(await call("viewer", `GET /events?until=${nowS}`), /shop/);
});

test("a viewer's exec is only a denial, also on a manager that forwards the request before it is denied", async () => {
  const entries: string[] = [];
  const note = (action: string) => () => Promise.resolve(void entries.push(action));
  const { clock, random, store } = cluster;
  const users = new UserDirectory({ clock, random, store, catchUp: () => Promise.resolve() });
  async function* exec(frames: AsyncIterable<StreamFrame>, context: CallContext): AsyncGenerator<StreamFrame> {
    yield* marked.control.exec(Readable.from(await Array.fromAsync(frames)), context);
  }
  const follower = new Gate({
    control: { ...marked.control, exec },
    audit: { exec: note("exec"), denial: note("denied") },
    manager: () => ({ users }),
  } as unknown as GateDeps);
  const open = StreamFrame.create({ frame: { $case: "open", value: { taskId: "shop_web.1" } } });
  const output = follower.control.exec(Readable.from([open]), as.viewer);
  await assert.rejects(Array.fromAsync(output), { code: "PermissionDenied" });
  assert.deepEqual(entries, ["denied"]);
});
