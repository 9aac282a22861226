// Events and history name the user who made a change, and `by=` tells users from local accounts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { FileSpec, NetworkSpec, RegistryLogin } from "../../../../../proto/gen/specs.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { filtersQuery } from "../../../../support/servers/api-client.ts";
import { webSpec } from "../../../../support/manager/cluster-state.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { markedCluster } from "./marked-cluster.ts";
import { markedDaemon } from "./marked-daemon.ts";

const marked = await markedCluster();
const { call, gate } = markedDaemon(marked);
const { as, cluster, control } = marked;

/** Returns "TYPE ACTION NAME" for each event. */
async function eventsBy(author: string): Promise<readonly string[]> {
  await cluster.live(60_000);
  const until = cluster.clock.now() / 1_000;
  const text = await call("admin", `GET /events?since=1&until=${until}&${filtersQuery({ by: [author] })}`);
  return (text.match(/.+/g) ?? []).map((line) => {
    const event = JSON.parse(line) as { Type: string; Action: string; Actor: { Attributes: { name: string } } };
    return `${event.Type} ${event.Action} ${event.Actor.Attributes.name}`;
  });
}

function createNetwork(name: string, context: CallContext): Promise<unknown> {
  return control.createNetwork({ spec: NetworkSpec.create({ name, driver: "overlay" }) }, context);
}

test("every change has its user as the author, even one that a pass carries out later", async () => {
  const { admin } = as;
  await control.createService({ spec: webSpec() }, admin);
  await control.removeService({ ref: "web" }, admin);
  await createNetwork("front", admin);
  await control.removeNetwork({ ref: "front" }, admin);
  const file = { kind: FileKind.SECRET, ref: "key", spec: FileSpec.create({ name: "key" }) };
  await control.createFile({ ...file, data: Buffer.from("1") }, admin);
  await control.setFile({ ...file, data: Buffer.from("2") }, admin);
  const node = await control.getNode({ ref: "m1" }, admin);
  const spec = node.spec && { ...node.spec, labels: { zone: "a" } };
  await control.updateNode({ id: node.id, version: node.meta?.version ?? 0, spec }, admin);
  const { meta, spec: settings } = await control.getCluster({}, admin);
  const rotate = { rotateWorkerToken: false, rotateManagerToken: false };
  const changed = settings && { ...settings, taskHistoryLimit: 3 };
  await control.updateCluster({ version: meta?.version ?? 0, spec: changed, ...rotate }, admin);
  const login = RegistryLogin.create({ registry: "registry.example", username: "a", password: "b" });
  await control.setRegistryLogin({ login }, admin);
  await control.removeStack({ stack: "shop", requestId: "" }, admin);
  const found = await eventsBy("admin");
  const wanted = [
    ...["service create web", "service remove web", "network create front", "network remove front"],
    ...["secret create key", "secret update key", "node update m1", "cluster update default"],
    ...["login create registry.example", "stack started shop", "service update shop_web"],
    ...["service shop_web", "network shop_back", "secret shop_key", "config shop_settings"].flatMap((object) =>
      ["create", "remove"].map((action) => object.replace(" ", ` ${action} `)),
    ),
  ];
  assert.deepEqual(
    wanted.filter((event) => !found.includes(event)),
    [],
  );
  const [page] = await Array.fromAsync(gate.local.diffPast({ sinceMs: marked.earlierMs }, as.viewer));
  assert.deepEqual(
    page?.objects.find(({ name }) => name === "shop_web")?.edits.map(({ action, by }) => `${action} by ${by}`),
    ["update by admin (user)", "remove by admin (user)"],
  );
});

test("a user's name does not match a local account, but other names still do", async () => {
  for (const [at, user] of ["admin", "admin (user)", "alice"].entries())
    await createNetwork(`local${at}`, { ...LOCAL, caller: { kind: "local", user } });
  const local = async (author: string): Promise<readonly string[]> =>
    (await eventsBy(author)).filter((event) => /local\d/.test(event));
  assert.deepEqual(await local("admin"), []);
  assert.deepEqual(await local("admin (user)"), []);
  assert.deepEqual(await local("admin on m1"), ["network create local0"]);
  assert.deepEqual(await local("alice"), ["network create local2"]);
});
