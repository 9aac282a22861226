// Overlay networks and virtual IPs between two nodes, which are network namespaces on one bridge that each run a node's
// network components. The file reruns itself in a new namespace, so every link is cleaned up.

import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { NetworkWorker, ethtool, rtnetlink } from "../../native/index.ts";
import { OverlayLab, type OverlayTask, VIRTUAL, inside } from "./support/overlay-lab.ts";
import { inOwnNetwork } from "./support/own-network.ts";

let lab: OverlayLab;

/** Two tasks of the service "web" on two nodes, and a client beside the first. */
async function webAndClient(): Promise<readonly [OverlayTask, OverlayTask, OverlayTask]> {
  const tasks = [await lab.addTask("web", 0), await lab.addTask("web", 1), await lab.addTask("client", 0)] as const;
  await lab.apply();
  return tasks;
}

/** Returns the offload features of a node's VXLAN device, after an optional change. */
async function vxlanFeatures(node: number, change?: { readonly disable: string }): Promise<ReadonlySet<string>> {
  const worker = new NetworkWorker();
  try {
    const path = lab.pin(node);
    const [links = [], known = []] = await worker.run([
      { protocol: "route", path, messages: [rtnetlink.dumpLinks()] },
      { protocol: "generic", messages: [ethtool.getFamily()] },
    ]);
    const { index = 0 } = rtnetlink.linksOf(links).find(({ kind }) => kind === "vxlan") ?? {};
    const device = { family: ethtool.familyOf(known) ?? 0, index };
    if (change !== undefined) {
      const messages = [ethtool.setFeature({ ...device, feature: change.disable, isOn: false })];
      await worker.run([{ protocol: "generic", path, messages }]);
    }
    const [answer = []] = await worker.run([{ protocol: "generic", path, messages: [ethtool.getFeatures(device)] }]);
    return ethtool.activeFeatures(answer);
  } finally {
    await worker.stop();
  }
}

function tests(): void {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-overlay-"));

  before(async () => {
    lab = await OverlayLab.start(dir);
  });

  afterEach(() => lab.clear());

  after(async () => {
    await lab.stop();
    rmSync(dir, { recursive: true, force: true });
  });

  test("containers on one network reach each other within and across nodes, over IPv4 and IPv6", async () => {
    const [first, beside, other] = [
      await lab.addTask("web", 0),
      await lab.addTask("web", 0),
      await lab.addTask("web", 1),
    ];
    await lab.apply();
    for (const task of [beside, other])
      for (const address of [task.v4, task.v6]) {
        assert.equal(await lab.ask(first, address), task.name);
        assert.equal(await lab.ask(first, address, "udp"), task.name);
      }
  });

  test("repairs and reports deleted devices, entries and addresses", async () => {
    const [first, other] = [await lab.addTask("web", 0), await lab.addTask("web", 1)];
    await lab.apply();
    assert.deepEqual(await lab.repair(0), []);
    const space = `nsenter --net=${lab.pin(0)}`;
    inside(lab.node(0).host, `${space} ip neigh flush dev vx0 nud permanent`);
    assert.ok((await lab.repair(0)).length > 0);
    assert.equal(await lab.ask(first, other.v4), other.name);
    inside(lab.node(0).host, `${space} ip link del vx0`);
    assert.ok((await lab.repair(0)).includes("the VXLAN device of network app"));
    assert.equal(await lab.ask(first, other.v4), other.name);
    inside(first.peer, "ip addr flush dev eth1");
    assert.ok((await lab.repair(0)).includes(`the address ${first.v4} of a container`));
    assert.equal(await lab.ask(first, other.v4), other.name);
    assert.deepEqual(await lab.repair(0), []);
  });

  test("names the existing user of a VXLAN ID: a device on the node, one of Docker's, or one elsewhere", async (t) => {
    const [{ host }, { host: other }] = [lab.node(0), lab.node(1)];
    const refused = (holder: string): Promise<void> =>
      assert.rejects(lab.addTask("web", 0), (error: Error) => {
        const words = `cannot create network app on this node: ${holder} already uses VXLAN ID 5000 on port 4789; remove that device, or recreate network app`;
        assert.ok(error.message.includes(words), error.message);
        return true;
      });
    inside(host, "ip link add theirs type vxlan id 5000 dstport 4789 local 127.0.0.1");
    await refused("device theirs");
    inside(host, `ip link set theirs netns ${other.pid}`);
    t.after(() => inside(other, "ip link del theirs"));
    await refused("a device in another network namespace");
    inside(
      host,
      `mount -t tmpfs none /run; mkdir -p /run/docker/netns; touch /run/docker/netns/1-q7
       mount --bind /proc/${other.pid}/ns/net /run/docker/netns/1-q7`,
    );
    t.after(() => inside(host, "umount -R /run"));
    await refused("Docker's device theirs in /run/docker/netns/1-q7");
  });

  test("without macvlan support, containers use veths on a bridge, which is also repaired", async () => {
    const [first, other, beside] = [
      await lab.addTask("web", 0),
      await lab.addTask("web", 1),
      await lab.addTask("web", 1),
    ];
    await lab.apply();
    inside(other.peer, "ip -d link show eth1 | grep -q veth");
    const reach = async (): Promise<void> => {
      for (const [from, to] of [
        [first, other],
        [other, first],
        [other, beside],
      ] as const)
        for (const address of [to.v4, to.v6]) assert.equal(await lab.ask(from, address), to.name);
    };
    await reach();
    inside(lab.node(1).host, `nsenter --net=${lab.pin(1)} ip link del br0`);
    await lab.repair(1);
    await reach();
    assert.deepEqual(await lab.repair(1), []);
  });

  test("a restarted daemon adopts existing networks and removes unused ones", async () => {
    const [first, other] = [await lab.addTask("web", 0), await lab.addTask("web", 1)];
    await lab.apply();
    await lab.restart(0);
    assert.equal(await lab.ask(first, other.v4), other.name);
    await lab.attach(first);
    assert.deepEqual(await lab.repair(0), []);
    await lab.kill(0);
    lab.forget(first);
    await lab.restart(0);
    assert.ok(!existsSync(lab.pin(0)));
  });

  test("a network is removed with its last container", async () => {
    const task = await lab.addTask("web", 0);
    assert.ok(existsSync(lab.pin(0)));
    await lab.endTask(task);
    assert.ok(!existsSync(lab.pin(0)));
  });

  test("disables GRO on the VXLAN device when a veth connects to the other nodes", async () => {
    await lab.addTask("web", 0);
    const features = await vxlanFeatures(0);
    assert.ok(features.has("rx-checksum"));
    assert.ok(!features.has("rx-gro"));
  });

  test("the bridge fallback drops no bulk TCP without bridge netfilter, also on an older daemon's device", async () => {
    const [client, server] = [await lab.addTask("web", 0), await lab.addTask("web", 1)];
    await lab.apply();
    const inOverlay = (script: string): string =>
      inside(lab.node(1).host, `nsenter --net=${lab.pin(1)} sh -c '${script}'`);
    inOverlay("for each in /proc/sys/net/bridge/bridge-nf-call-ip*; do [ ! -e $each ] || echo 0 > $each; done");
    const dropped = (): string =>
      /"tx":\{[^}]*"dropped":(\d+)/.exec(inOverlay("ip -j -s link show type veth"))?.[1] ?? assert.fail("no veth");
    const transfer = async (): Promise<void> => {
      const [before, text] = [dropped(), "x".repeat(50_000)];
      for (const host of [server.v4, server.v6]) {
        const { connection } = await client.peer.open({ host, port: 80 });
        assert.equal((await client.peer.say({ connection, text })).length, text.length);
      }
      assert.equal(dropped(), before);
      // Not every kernel drops the packets.
      assert.ok((await vxlanFeatures(1)).has("rx-gro"));
    };
    await transfer();
    assert.ok(!(await vxlanFeatures(1, { disable: "rx-gro" })).has("rx-gro"));
    await lab.restart(1);
    await lab.attach(server);
    await transfer();
  });

  test("a virtual IP balances its tasks round robin, for both families and protocols, also from its own tasks", async () => {
    const [first, second, client] = await webAndClient();
    for (const from of [client, first])
      for (const address of Object.values(VIRTUAL))
        for (const protocol of ["tcp", "udp"] as const) {
          const said = [];
          for (let call = 0; call < 4; call += 1) said.push(await lab.ask(from, address, protocol));
          assert.deepEqual(said.sort(), [first.name, first.name, second.name, second.name], `${address} ${protocol}`);
        }
  });

  test("a container has rules only for the services it has called, also after a daemon restart", async () => {
    const [first, second, client] = await webAndClient();
    const knows = (task: OverlayTask): readonly string[] => {
      const list = inside(task.peer, "nft -j list map inet tsswarm-services leads4");
      return [...list.matchAll(/"(10\.60\.0\.\d+)"/g)].map(([, address = ""]) => address);
    };
    assert.deepEqual([knows(client), knows(first)], [[], []]);
    assert.match(await lab.ask(client, VIRTUAL.v4), /^web/);
    assert.deepEqual([knows(client), knows(first)], [[VIRTUAL.v4], []]);
    const open = await client.peer.open({ host: VIRTUAL.v4, port: 80 });
    await lab.restart(0);
    for (const task of [client, first]) await lab.attach(task);
    assert.deepEqual([knows(client), knows(first)], [[VIRTUAL.v4], []]);
    assert.equal(await client.peer.say({ connection: open.connection, text: "still there?" }), "still there?");
    assert.match(await lab.ask(first, VIRTUAL.v6), /^web/);
    lab.setServing(second, false);
    await lab.apply();
    for (let call = 0; call < 3; call += 1) assert.equal(await lab.ask(client, VIRTUAL.v4), first.name);
  });

  test("a serving task learns that a client is gone when it next sends", async () => {
    const [first, second, client] = await webAndClient();
    for (const host of [first.v4, first.v6]) await second.peer.open({ host, port: 80 });
    await client.peer.open({ host: first.v4, port: 80 });
    const refused = (): string => inside(first.peer, "nft list set inet tsswarm-services gone4");
    assert.doesNotMatch(refused(), /10\.60/);
    lab.forget(second);
    await lab.apply();
    assert.match(refused(), new RegExp(`\\b${second.v4}\\b`));
    assert.doesNotMatch(refused(), new RegExp(`\\b${client.v4}\\b`));
  });

  test("open connections stay with their task while tasks are added and drained", async () => {
    const [first, second, client] = await webAndClient();
    const opened: { readonly connection: number }[] = [];
    for (let call = 0; call < 2; call += 1)
      for (const host of Object.values(VIRTUAL)) opened.push(await client.peer.open({ host, port: 80 }));
    const stay = async (when: string): Promise<void> => {
      for (const { connection } of opened) assert.equal(await client.peer.say({ connection, text: when }), when);
    };
    await stay("at first");
    const third = await lab.addTask("web", 1);
    await lab.apply();
    await stay("with one more");
    for (const task of [first, second]) lab.setServing(task, false);
    await lab.apply();
    await stay("draining");
    for (let call = 0; call < 3; call += 1) assert.equal(await lab.ask(client, VIRTUAL.v4), third.name);
  });

  test("connections to a removed task are reset, and a service without tasks refuses connections", async () => {
    const [first, second, client] = await webAndClient();
    const opened: { readonly connection: number; readonly said: string }[] = [];
    for (let call = 0; call < 2; call += 1)
      for (const host of Object.values(VIRTUAL)) opened.push(await client.peer.open({ host, port: 80 }));
    // Simulates a power loss: the task stops responding and leaves the table.
    inside(second.peer, "ip link set eth1 down");
    lab.forget(second);
    await lab.apply();
    // Clients that only read are reset too.
    const dead = opened.filter(({ said }) => said.startsWith(`${second.name} `));
    assert.equal(dead.length, 2);
    for (const { connection } of dead) assert.equal(await client.peer.hear(connection), "ECONNABORTED");
    for (const { connection } of opened.filter((each) => !dead.includes(each)))
      assert.equal(await client.peer.say({ connection, text: "still there?" }), "still there?");
    for (let call = 0; call < 3; call += 1) assert.equal(await lab.ask(client, VIRTUAL.v4), first.name);
    lab.setServing(first, false);
    await lab.apply();
    for (const address of Object.values(VIRTUAL))
      for (const protocol of ["tcp", "udp"] as const)
        assert.equal(await lab.ask(client, address, protocol), "ECONNREFUSED", `${address} ${protocol}`);
  });

  test("a UDP client that keeps sending from one port is moved to a serving task", async () => {
    const [first, second, client] = await webAndClient();
    const ask = async (): Promise<string> => {
      const said = await client.peer.call({ host: VIRTUAL.v4, port: 80, protocol: "udp", localPort: 4_000 });
      return said.split(" ")[0] ?? "";
    };
    const name = await ask();
    assert.equal(await ask(), name, "one client stays with its task");
    const [mine, other] = name === first.name ? [first, second] : [second, first];
    lab.setServing(mine, false);
    await lab.apply();
    assert.equal(await ask(), other.name);
  });

  test("a steady UDP sender reaches the task that took over while its node's daemon was down", async () => {
    const [first, second, client] = await webAndClient();
    const ask = async (): Promise<string | undefined> =>
      (await client.peer.call({ host: VIRTUAL.v4, port: 80, protocol: "udp", localPort: 4_000 })).split(" ")[0];
    const [mine, other] = (await ask()) === first.name ? [first, second] : [second, first];
    await lab.kill(0);
    lab.setServing(mine, false);
    await lab.restart(0);
    for (const task of [first, client]) await lab.attach(task);
    assert.equal(await ask(), other.name);
  });

  test("a steady UDP sender reaches a service that is created, and created again, after it began", async () => {
    const [first, second, client] = await webAndClient();
    const ask = async (withinMs?: number): Promise<string | undefined> => {
      const target = { host: VIRTUAL.v4, port: 80, protocol: "udp", localPort: 4_000 } as const;
      return (await client.peer.call(withinMs === undefined ? target : { ...target, withinMs })).split(" ")[0];
    };
    for (const [serving, idle] of [
      [first, second],
      [second, first],
    ] as const) {
      lab.hasService = false;
      await lab.apply();
      assert.equal(await ask(200), "lost");
      lab.hasService = true;
      lab.setServing(serving, true);
      lab.setServing(idle, false);
      await lab.apply();
      // The datagram that makes the node write the rules still belongs to the old flow.
      await ask();
      assert.equal(await ask(), serving.name);
    }
  });

  /** The addresses that `to` sees for TCP and UDP, over IPv4 and then IPv6. */
  async function sourcesOf(from: OverlayTask, to: OverlayTask): Promise<readonly string[]> {
    const seen = new Set<string>();
    for (const host of [to.v4, to.v6])
      for (const protocol of ["tcp", "udp"] as const)
        seen.add((await from.peer.call({ host, port: 80, protocol })).split(" ")[1] ?? "lost");
    return [...seen];
  }

  test("a single replica connects from its virtual IP through ten start-first updates between nodes", async () => {
    lab.discovery = { single: true, fixedAddresses: [] };
    const agents = [await lab.addTask("agent", 0), await lab.addTask("agent", 1)];
    let old = await lab.addTask("web", 0);
    for (let update = 1; update <= 10; update++) {
      const next = await lab.addTask("web", update % 2);
      await lab.apply();
      for (const agent of agents)
        for (const task of [old, next]) assert.deepEqual(await sourcesOf(task, agent), [VIRTUAL.v4, VIRTUAL.v6]);
      await lab.endTask(old);
      await lab.apply();
      for (const agent of agents) assert.equal(await lab.ask(agent, VIRTUAL.v4), next.name);
      old = next;
    }
  });

  test("replicas share their virtual IP only for other services that use it", async () => {
    lab.discovery = { single: false, fixedAddresses: [] };
    const [first, second, client] = await webAndClient();
    assert.deepEqual(await sourcesOf(second, client), [second.v4, second.v6]);
    for (const task of [client, first]) for (const address of Object.values(VIRTUAL)) await lab.ask(task, address);
    assert.deepEqual(await sourcesOf(second, first), [second.v4, second.v6]);
    for (const task of [first, second]) assert.deepEqual(await sourcesOf(task, client), [VIRTUAL.v4, VIRTUAL.v6]);
    const samePort = [first, second].map(({ peer }) => peer.open({ host: client.v4, port: 80, localPort: 999 }));
    for (const { said } of await Promise.all(samePort)) assert.equal(said.split(" ")[1], VIRTUAL.v4);
  });

  test("a task keeps its source if it has a fixed address, or reuses that of another service", async () => {
    const [web, client] = [await lab.addTask("web", 1), await lab.addTask("client", 0)];
    lab.discovery = { single: true, fixedAddresses: [{ networkId: "app", address: web.v4 }] };
    await lab.apply();
    assert.deepEqual(await sourcesOf(web, client), [web.v4, VIRTUAL.v6]);
    inside(client.peer, "nft flush map inet tsswarm-services callers6");
    assert.deepEqual(await lab.repair(0), [`the virtual IP rules of task ${client.name}`]);
    assert.deepEqual(await sourcesOf(web, client), [web.v4, VIRTUAL.v6]);
    assert.deepEqual(await lab.repair(0), []);
    await lab.endTask(web);
    await lab.apply();
    const other = await lab.addSuccessor(web);
    await lab.apply();
    assert.deepEqual(await sourcesOf(other, client), [web.v4, web.v6]);
  });

  test("a UDP flow from a removed task does not capture packets to its service", async () => {
    lab.discovery = { single: true, fixedAddresses: [] };
    const [old, client] = [await lab.addTask("web", 1), await lab.addTask("client", 0)];
    await lab.apply();
    const datagram = { protocol: "udp", port: 900, localPort: 900, withinMs: 200 } as const;
    await old.peer.call({ ...datagram, host: client.v4 });
    const next = await lab.addTask("web", 1);
    await next.peer.serve({ port: 900, name: next.name });
    await lab.endTask(old);
    await lab.apply();
    assert.match(
      await client.peer.call({ ...datagram, host: VIRTUAL.v4, withinMs: 5_000 }),
      new RegExp(`^${next.name} `),
    );
  });

  test("restores and reports deleted virtual IP rules", async () => {
    const [, , client] = await webAndClient();
    const broken = [
      "flush ruleset",
      "flush chain inet tsswarm-services lead",
      "flush map inet tsswarm-services leads4",
    ];
    for (const command of broken) {
      inside(client.peer, `nft ${command}`);
      assert.deepEqual(await lab.repair(0), [`the virtual IP rules of task ${client.name}`], command);
      assert.match(await lab.ask(client, VIRTUAL.v4), /^web/);
      assert.deepEqual(await lab.repair(0), []);
    }
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
