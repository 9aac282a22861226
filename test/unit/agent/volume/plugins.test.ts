// Tests volumes that plugins store, against a mock that also hangs, restarts and responds with garbage.

import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import type { ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { LocalVolumes, createVolumeHandlers } from "../../../../agent/index.ts";
import { VolumeInventory } from "../../../../agent/volume/inventory.ts";
import { VolumePlugins } from "../../../../agent/volume/plugins/plugins.ts";
import { findSockets } from "../../../../agent/volume/plugins/sockets.ts";
import type { VolumeUse } from "../../../../agent/volume/request.ts";
import { AssertionError } from "../../../../proto/base/assert.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../proto/base/random.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { RemoveVolumeRequest_Scope as Scope } from "../../../../proto/gen/local.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { MockPlugin } from "../../../support/servers/mock-plugin.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";

const { signal } = new AbortController();
const CALL = { signal, caller: { kind: "local" } } as const;
const USE = { name: "data", driver: "mock", labels: {}, options: {}, target: "/data", image: undefined };
const hang = (): void => undefined;

class TestNode {
  readonly clock = new ManualClock();
  readonly dir: string;
  readonly mock: MockPlugin;
  volumes!: LocalVolumes;
  plugins!: VolumePlugins;
  stop = new AbortController();

  constructor(dir: string) {
    this.dir = dir;
    this.mock = new MockPlugin({ socket: join(dir, "run/mock.sock"), dir: join(dir, "store") });
  }

  get handlers(): ReturnType<typeof createVolumeHandlers> {
    return createVolumeHandlers(this.volumes, () => undefined);
  }

  async restart(): Promise<void> {
    const { clock, dir } = this;
    this.stop.abort();
    this.stop = new AbortController();
    this.plugins = new VolumePlugins({
      dirs: [join(dir, "run")],
      file: join(dir, "listed.json"),
      clock,
      logger,
      signal: this.stop.signal,
    });
    this.volumes = new LocalVolumes({
      dir: join(dir, "volumes"),
      clock: systemClock,
      random,
      logger,
      plugins: this.plugins,
    });
    await this.volumes.open();
  }

  hold(containerId: string, use: Partial<VolumeUse> = {}): Promise<readonly string[]> {
    return this.volumes.hold({ containerId, task: containerId, uses: [{ ...USE, ...use }] }, signal);
  }

  async listed(): Promise<readonly string[]> {
    const { volumes } = await collectPages(this.handlers.listVolumes({ filters: [] }, CALL));
    return volumes.map(({ driver, name }) => `${driver} ${name}`);
  }

  /** Makes the method hang, starts the work, and returns once the plugin has received the call. */
  async hanging<T>(method: string, work: () => Promise<T>): Promise<{ readonly result: Promise<T> }> {
    this.mock.overrides.set(method, hang);
    this.mock.calls.length = 0;
    const result = work();
    result.catch(hang);
    await spinUntil(() => this.mock.calls.includes(method));
    return { result };
  }
}

async function open(t: TestContext): Promise<TestNode> {
  const node = new TestNode(await mkdtemp(join(tmpdir(), "tsswarm-plugins-")));
  t.after(async () => {
    node.stop.abort();
    await node.mock.stop();
    await rm(node.dir, { recursive: true, force: true, maxRetries: 5 });
  });
  await node.mock.start();
  await node.restart();
  return node;
}

test("plugins are found by socket, in a subdirectory and through a .spec file with a unix URL", async (t) => {
  const { dir } = await open(t);
  const nested = new MockPlugin({ socket: join(dir, "run/nested/nested.sock"), dir });
  await nested.start();
  t.after(() => nested.stop());
  await mkdir(join(dir, "etc"));
  const files = {
    "far.spec": "unix:///x.sock\n",
    "mock.spec": "unix:///y.sock",
    "tcp.spec": "tcp://h:1",
    "file.sock": "",
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(dir, "etc", name), text);
  assert.deepEqual(Object.fromEntries(await findSockets(["run", "none", "etc"].map((each) => join(dir, each)))), {
    mock: join(dir, "run/mock.sock"),
    nested: join(dir, "run/nested/nested.sock"),
    far: "/x.sock",
  });
});

test("each container has its own mount, and only volume rm deletes the plugin's volume", async (t) => {
  const node = await open(t);
  const { mock, volumes } = node;
  const options = { size: "1", device: "anything" };
  assert.deepEqual(await node.hold("c1", { options }), [join(node.dir, "store/data")]);
  await node.hold("c2", { driver: "" });
  assert.deepEqual([[...mock.volumes], [...mock.mounts]], [[["data", options]], ["data c1", "data c2"]]);
  const { reports } = await new VolumeInventory(volumes).take(signal);
  assert.deepEqual(reports, [
    { name: "data", removed: false, present: true, hasData: false, shared: true, driver: "mock" },
  ]);
  const { volume } = await node.handlers.inspectVolume({ name: "data" }, CALL);
  assert.deepEqual(
    [volume?.driver, volume?.scope, volume?.mountpoint],
    ["mock", "global", join(node.dir, "store/data")],
  );

  await volumes.forget("c1", signal);
  assert.deepEqual([...mock.mounts], ["data c2"]);
  await assert.rejects(volumes.remove("data", signal), /volume is in use - \[c2\]/);
  await volumes.forget("c2", signal);
  await assert.rejects(volumes.copies.seal("data", 0, signal), /cannot be moved, backed up or replaced.*plugin mock/);
  assert.deepEqual(await Array.fromAsync(volumes.prune(() => true, signal)), []);
  await volumes.remove("data", signal);
  assert.deepEqual([mock.volumes.size, mock.mounts.size, await node.listed()], [0, 0, []]);
});

test("a volume that another node created is listed, used and removed, but not given to a deployer", async (t) => {
  const node = await open(t);
  for (const name of ["data", "other", "a_own", "../bad"]) node.mock.volumes.set(name, {});
  assert.deepEqual(await node.listed(), ["mock a_own", "mock data", "mock other"]);
  assert.deepEqual(await node.hold("c1", { driver: "" }), [join(node.dir, "store/data")]);
  assert.deepEqual(await node.hold("c2", { driver: "", name: "a_own", stack: "a" }), [
    join(node.dir, "volumes/a_own/_data"),
  ]);
  await node.hold("c3", { name: "a_admins", labels: { [STACK_LABEL]: "a" } });
  await assert.rejects(node.hold("c4", { driver: "", name: "a_admins", stack: "a" }), /belongs to plugin mock/);
  await assert.rejects(node.hold("c5", { name: "a_own" }), /already exists on this node with driver local, not mock/);
  await assert.rejects(node.hold("c6", { driver: "local" }), /with driver mock, not local/);
  await node.handlers.removeVolume({ name: "other" }, CALL);
  assert.ok(!node.mock.volumes.has("other"));
});

test("a volume that a service mounts is not removed, even through a node that never used it", async (t) => {
  const node = await open(t);
  await node.volumes.create(USE, signal);
  node.mock.volumes.set("other", {});
  const remove = async (name: string, needed: readonly string[] | "no leader", scope?: Scope): Promise<unknown> =>
    createVolumeHandlers(node.volumes, () => ({
      isConnected: true,
      flush: () => Promise.resolve(),
      needed: () => Promise.resolve(needed),
      elsewhere: () => Promise.resolve([]),
    })).removeVolume({ name, scope }, CALL);
  for (const name of ["data", "other"])
    for (const scope of [undefined, Scope.DOCKER_API]) {
      await assert.rejects(remove(name, [name], scope), /a service mounts it.*plugin mock may delete/);
      await assert.rejects(remove(name, "no leader", scope), /the leader is unavailable/);
    }
  for (const name of ["data", "other"])
    await assert.rejects(remove(name, [], Scope.THIS_NODE), /cannot be told to delete only this node's copy/);
  assert.deepEqual([...node.mock.volumes.keys()], ["data", "other"]);
  await remove("other", []);
  await remove("data", []);
  assert.equal(node.mock.volumes.size, 0);
});

test("a volume that the plugin has lost is created again or can be removed, and one that it keeps stays", async (t) => {
  const node = await open(t);
  await node.volumes.create({ ...USE, options: { path: "a" } }, signal);
  node.mock.volumes.clear();
  await node.hold("c1");
  assert.deepEqual([...node.mock.volumes], [["data", { path: "a" }]]);
  await node.volumes.forget("c1", signal);
  node.mock.overrides.set("Remove", (response) => response.end('{"Err":"busy"}'));
  await assert.rejects(
    node.volumes.remove("data", signal),
    /remove data: volume plugin mock: VolumeDriver.Remove: busy/,
  );
  node.mock.volumes.clear();
  await node.volumes.remove("data", signal);
  assert.deepEqual(await node.listed(), []);
});

test("a later daemon unmounts what the previous one mounted, also if the plugin starts after it", async (t) => {
  const node = await open(t);
  await node.hold("gone");
  await node.hold("running");
  await node.mock.stop();
  await node.restart();
  await node.volumes.reconcile(new Set(["running"]), signal);
  await node.mock.start();
  await spinUntil(() => {
    if (node.mock.calls.at(-1) === "Mount") void node.clock.advance(1_000);
    return !node.mock.mounts.has("data gone");
  });
  assert.deepEqual([...node.mock.mounts], ["data running"]);
  await node.volumes.release("running", signal);
  assert.deepEqual([node.mock.mounts.size, await readdir(join(node.dir, "volumes/data/mounts"))], [0, []]);
});

test("a hanging Mount delays nothing else, times out, and is unmounted", async (t) => {
  const node = await open(t);
  const { result } = await node.hanging("Mount", () => node.hold("c1"));
  await node.hold("c2", { name: "plain", driver: "" });
  assert.deepEqual(await node.listed(), ["mock data", "local plain"]);
  assert.equal((await new VolumeInventory(node.volumes).take(signal)).reports.length, 2);
  await node.clock.advance(120_000);
  await assert.rejects(result, /VolumeDriver.Mount of volume plugin mock took longer than 120 s/);
  await node.volumes.release("c1", signal);
  assert.equal(node.mock.calls.at(-1), "Unmount");
});

test("a hanging Unmount or List delays an exit or a list only briefly", async (t) => {
  const node = await open(t);
  await node.hold("c1");
  const release = await node.hanging("Unmount", () => node.volumes.release("c1", signal));
  await node.clock.advance(10_000);
  await release.result;
  const list = await node.hanging("List", () => node.listed());
  await node.clock.advance(500);
  assert.deepEqual(await list.result, ["mock data"]);
});

test("a hanging plugin is waited for only once by other volumes, and again after it has recovered", async (t) => {
  for (const method of ["Activate", "List"]) {
    const node = await open(t);
    const first = await node.hanging(method, () => node.hold("c1", { name: "first", driver: "" }));
    await node.clock.advance(500);
    await first.result;
    for (const name of ["second", "third"]) {
      assert.deepEqual(await node.hold(name, { name, driver: "" }), [join(node.dir, "volumes", name, "_data")]);
      await node.clock.advance(120_000);
    }
    assert.deepEqual(
      [await node.listed(), node.plugins.silent()],
      [["local first", "local second", "local third"], ["mock"]],
    );
    node.mock.overrides.clear();
    await node.clock.advance(120_000);
    while (node.plugins.silent().length > 0) await node.plugins.drivers();
    node.mock.volumes.set("data", {});
    assert.deepEqual(await node.hold("c2", { driver: "", labels: { a: "1" } }), [join(node.dir, "store/data")]);
  }
});

test("the name of an unavailable plugin's volume never becomes a local volume unasked, also after a restart", async (t) => {
  const node = await open(t);
  for (const name of ["data", "gone", "given-up"]) node.mock.volumes.set(name, {});
  await node.plugins.drivers();
  node.mock.overrides.set("List", (response) => response.end('{"Err":"no storage"}'));
  await assert.rejects(node.hold("c1", { driver: "" }), /volume data belongs to plugin mock: .*no storage/);
  await node.mock.stop();
  await node.restart();
  assert.equal(node.volumes.driverOf("data"), "mock");
  await assert.rejects(
    node.hold("c1", { driver: "" }),
    /belongs to plugin mock: .*not available.*create -d local data/,
  );
  await node.volumes.create({ ...USE, name: "given-up", driver: "local" }, signal);
  assert.deepEqual(await node.listed(), ["local given-up"]);

  node.mock.overrides.clear();
  node.mock.volumes.delete("gone");
  await node.mock.start();
  assert.deepEqual(await node.hold("c2", { name: "gone", driver: "" }), [join(node.dir, "volumes/gone/_data")]);
  assert.deepEqual(await node.hold("c1", { driver: "" }), [join(node.dir, "store/data")]);
});

test("a restarting plugin stays in the node's drivers and is waited for, but a dead one does not", async (t) => {
  const node = await open(t);
  assert.deepEqual(await node.plugins.drivers(), ["mock"]);
  await node.mock.stop();
  assert.deepEqual(await node.plugins.drivers(), ["mock"]);
  const held = node.hold("c1");
  await spinUntil(() => node.clock.pending > 0);
  await node.mock.start();
  await node.clock.advance(500);
  await held;

  const probe = await node.hanging("Activate", () => node.plugins.drivers());
  await node.clock.advance(60_000);
  await probe.result;
  assert.deepEqual(await node.plugins.drivers(), []);
  await node.hold("c2", { name: "plain", driver: "" });
  await assert.rejects(
    node.hold("c3", { name: "new", driver: "none" }),
    /none is not available on this node: there is no none.sock.*volume-plugins.md/,
  );
  await assert.rejects(
    node.hold("c4", { name: "new", driver: "rclone/plugin:1" }),
    /managed plugins are not supported.*volume-plugins.md/,
  );
});

test("garbage from a plugin fails the mount with a reason", async (t) => {
  const node = await open(t);
  const cases: readonly (readonly [(response: ServerResponse) => void, RegExp])[] = [
    [(response) => response.end("<html>"), /not a JSON object/],
    [(response) => response.end("null"), /not a JSON object/],
    [(response) => response.end(" ".repeat(5 << 20)), /larger than 4 MiB/],
    [(response) => response.write("{", () => response.destroy()), /Mount failed/],
    [(response) => response.writeHead(500).end(`no\n\u001b${"x".repeat(9_000)}`), /Mount: no x{496}$/],
    [(response) => response.end('{"Mountpoint":"relative"}'), /no valid mount point/],
    [(response) => response.end('{"Mountpoint":"/."}'), /no valid mount point/],
    [(response) => response.end('{"Mountpoint":7}'), /no valid mount point/],
  ];
  for (const [respond, message] of cases) {
    node.mock.overrides.set("Mount", respond);
    await assert.rejects(node.hold("c1"), message);
    await node.volumes.forget("c1", signal);
  }
  node.mock.overrides.set("Mount", (response) => response.end("{}"));
  assert.deepEqual(await node.hold("c1"), [join(node.dir, "store/data")], "Path supplies the mount point");
  node.mock.overrides.set("Activate", (response) => response.end('{"Implements":["authz"]}'));
  await node.restart();
  assert.deepEqual(await node.plugins.drivers(), []);
});

test("a failed assertion in an unmount is retried", async (t) => {
  const node = await open(t);
  await node.hold("c1");
  t.mock.method(node.plugins, "call", () => Promise.reject(new AssertionError("bug")), { times: 1 });
  await node.volumes.release("c1", signal);
  assert.equal(node.mock.mounts.size, 1);
  await node.clock.advance(10_000);
  await spinUntil(() => node.mock.mounts.size === 0);
});
