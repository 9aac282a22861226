// The network thread's ordering, namespaces, errors and cleanup. The file reruns itself in new namespaces.

import assert from "node:assert/strict";
import { closeSync, existsSync, mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type NetworkJob, NetworkWorker, nftables, nftablesSets } from "../../native/index.ts";
import { OUTCOME, STEP } from "../../native/network/thread/steps.ts";
import { sh } from "./support/mesh-lab.ts";
import { inOwnNetwork } from "./support/own-network.ts";

const family = nftables.FAMILY.INET;
const TTL = "net/ipv4/ip_default_ttl";

function change(...messages: NetworkJob["messages"]): NetworkJob {
  return { protocol: "nftables", messages: nftables.batch(messages) };
}

function addTable(table: string): NetworkJob {
  return change(nftables.addTable({ family, table }));
}

async function tables(worker: NetworkWorker, namespace: { readonly path?: string } = {}): Promise<readonly string[]> {
  const [answer = []] = await worker.run([{ protocol: "nftables", messages: [nftables.dumpTables()], ...namespace }]);
  return nftables.tablesOf(answer).map(({ table }) => table);
}

function open(t: TestContext): { readonly worker: NetworkWorker; readonly path: string } {
  const [worker, dir] = [new NetworkWorker(), mkdtempSync(join(tmpdir(), "thread-"))];
  const path = join(dir, "netns/one");
  t.after(async () => {
    await worker.act({ kind: "unpin", path });
    await worker.stop();
    rmSync(dir, { recursive: true });
    sh("nft flush ruleset");
  });
  return { worker, path };
}

function tests(): void {
  test("C and TypeScript have the same constants", () => {
    const header = readFileSync(join(import.meta.dirname, "../../native/network/thread/step.h"), "utf8");
    for (const [prefix, expected] of Object.entries({ STEP, OUTCOME })) {
      const found = [...header.matchAll(new RegExp(`${prefix}_(\\w+) = (\\d+)`, "g"))];
      assert.deepEqual(Object.fromEntries(found.map(([, name, value]) => [name, Number(value)])), expected);
    }
  });

  test("requests run in order, also those that are pending at a stop", async (t) => {
    const { worker } = open(t);
    const names = Array.from({ length: 200 }, (_, at) => `t${at}`);
    const pending = Promise.all(
      names.map((name) => Promise.all([worker.run([addTable(name)]), worker.run([]), tables(worker)])),
    );
    await worker.stop();
    for (const [at, [, , listed]] of (await pending).entries()) assert.deepEqual(listed, names.slice(0, at + 1));
  });

  test("a rejected job skips the later ones, and leaves no reply for the next request", async (t) => {
    const { worker } = open(t);
    const orphan = nftablesSets.addChain({ family, table: "absent", chain: "c" });
    // The kernel reports an error even without the ACK flag, so this gets more replies than it asks for.
    const rejected = change({ ...orphan, flags: 0 }, orphan);
    await assert.rejects(worker.run([addTable("before"), rejected, addTable("after")]), { code: "NotFound" });
    assert.deepEqual(await tables(worker), ["before"]);
  });

  test("a dump of many datagrams is complete", async (t) => {
    const { worker } = open(t);
    const chains = Array.from({ length: 10_000 }, (_, at) =>
      nftablesSets.addChain({ family, table: "t", chain: `c${at}` }),
    );
    const dump: NetworkJob = { protocol: "nftables", messages: [nftables.dumpChains(family)] };
    assert.equal((await worker.run([addTable("t"), change(...chains), dump]))[2]?.length, chains.length);
  });

  test("the thread returns from a namespace, also after a failure there", async (t) => {
    const { worker, path } = open(t);
    assert.deepEqual(await worker.act({ kind: "pin", path }), [path]);
    assert.deepEqual(await worker.act({ kind: "pin", path }), []);
    await worker.run([addTable("outside"), { ...addTable("inside"), path }]);
    assert.deepEqual([await tables(worker), await tables(worker, { path })], [["outside"], ["inside"]]);
    const settings = [
      ["net/ipv4/absent", "1"],
      [TTL, "33"],
    ] as const;
    assert.deepEqual(await worker.act({ kind: "set", path, settings }), [TTL]);
    assert.deepEqual(await worker.act({ kind: "set", path, settings }), []);
    await assert.rejects(worker.act({ kind: "set", path, settings: [[TTL, "x"]] }), /EINVAL/);
    assert.deepEqual(await worker.act({ kind: "set", settings }), [TTL]);
    assert.deepEqual(await worker.act({ kind: "unpin", path }), [path]);
    assert.ok(!existsSync(path));
  });

  test("a job for a missing namespace runs nowhere, and its error is not that of a missing object", async (t) => {
    const { worker, path } = open(t);
    for (const namespace of [{ path }, { path: "" }, { pid: 0 }, { into: path }])
      await assert.rejects(worker.run([{ ...addTable("t"), ...namespace }]), { code: "Internal", details: {} });
    assert.deepEqual(await tables(worker), []);
  });

  test("no file descriptor remains after failures and a stop", async (t) => {
    const { worker, path } = open(t);
    const before = readdirSync("/proc/self/fd");
    await worker.act({ kind: "pin", path });
    await worker.run([addTable("t"), { ...addTable("t"), path }, { ...addTable("t"), into: path }]);
    const fds = [await worker.openListener({ path, port: 80 }), await worker.openQueue({ pid: process.pid, queue: 1 })];
    await assert.rejects(worker.openListener({ path, port: 80 }), /EADDRINUSE/);
    await assert.rejects(worker.openQueue({ pid: process.pid, queue: 1 }), /packet queues/);
    for (const fd of fds) closeSync(fd);
    await worker.stop();
    assert.deepEqual(readdirSync("/proc/self/fd"), before);
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
