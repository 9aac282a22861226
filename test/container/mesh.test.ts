// The mesh with real packets. Three nodes and a client host are network namespaces on one bridge, and tasks are
// processes in their own namespaces. The file reruns itself in a new namespace, so the host's network is untouched and
// every pin and link is cleaned up.

import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, after, before, test } from "node:test";
import { setTimeout } from "node:timers/promises";

import { spinUntil } from "../support/time/spin-until.ts";
import { type LabNode, type LabTask, MeshLab, inside } from "./support/mesh-lab.ts";
import { LOST_MS, MeshPeer } from "./support/mesh-peer.ts";
import { inOwnNetwork } from "./support/own-network.ts";

const PROTOCOLS = ["tcp", "udp"] as const;
const CLIENT = { v4: "192.168.77.10", v6: "fd77::10" } as const;
const FAMILIES = ["v4", "v6"] as const;

let lab: MeshLab;

/** "NAME ADDRESS" without the client's port. */
function seen(said: string): string {
  return said.split(" ").slice(0, 2).join(" ");
}

function nameOf(said: string): string {
  return said.split(" ")[0] ?? "";
}

/** Starts tasks of one service on these nodes, published on 8080 for TCP and UDP. */
async function tasksOn(t: TestContext, ...nodes: readonly number[]): Promise<readonly LabTask[]> {
  t.after(() => lab.clear());
  lab.publish("web", "8080", "8080/udp");
  const tasks: LabTask[] = [];
  for (const number of nodes) tasks.push(await lab.addTask("web", lab.node(number)));
  await lab.apply();
  return tasks;
}

/** Runs a script in a node's ingress namespace. */
function inIngress(node: LabNode, script: string): string {
  return inside(node.host, `nsenter --net=${node.dir}/ingress sh -ec '${script}'`);
}

function tests(): void {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-mesh-"));

  before(async () => {
    lab = await MeshLab.start({ nodes: 3, dir });
  });

  after(async () => {
    await lab.stop();
    rmSync(dir, { recursive: true, force: true });
  });

  test("a published port is balanced round robin on every node, and each task sees the client's address", async (t) => {
    const tasks = await tasksOn(t, 2, 3);
    for (const node of lab.nodes)
      for (const family of FAMILIES)
        for (const protocol of PROTOCOLS) {
          const said: string[] = [];
          for (let call = 0; call < 2 * tasks.length; call += 1)
            said.push(seen(await lab.client.call({ protocol, host: node.address[family], port: 8080 })));
          const expected = tasks.map(({ name }) => `${name} ${CLIENT[family]}`);
          assert.deepEqual([...said].sort(), [...expected, ...expected].sort(), `${node.id} ${family} ${protocol}`);
        }
  });

  test("round robin is exact for any number of tasks, including some on the entry node", async (t) => {
    const tasks = await tasksOn(t, 1, 1, 2, 2, 3);
    for (const family of FAMILIES) {
      const counts = new Map<string, number>();
      for (let call = 0; call < 3 * tasks.length; call += 1) {
        const name = nameOf(await lab.client.call({ host: lab.node(1).address[family], port: 8080 }));
        counts.set(name, (counts.get(name) ?? 0) + 1);
      }
      assert.deepEqual(
        [...counts].sort(),
        tasks.map(({ name }) => [name, 3]),
      );
    }
  });

  test("a node reaches the port through its own addresses, 127.0.0.1 and ::1", async (t) => {
    const tasks = await tasksOn(t, 1, 2);
    const names = tasks.map(({ name }) => name).sort();
    for (const node of lab.nodes)
      for (const protocol of PROTOCOLS) {
        const cases = [
          ...FAMILIES.map((family) => [node.address[family], node.address[family]] as const),
          ["127.0.0.1", "169.254.7.1"] as const,
          ["::1", "169.254.7.1"] as const,
        ];
        for (const [host, client] of cases) {
          const answers = [];
          for (let call = 0; call < 2; call += 1)
            answers.push(seen(await node.host.call({ protocol, host, port: 8080 })));
          const expected = names.map((name) => `${name} ${client}`);
          assert.deepEqual(answers.sort(), expected, `${node.id} ${host} ${protocol}`);
        }
      }
    // Another node is a client like any other.
    const said = await lab.node(3).host.call({ host: lab.node(1).address.v4, port: 8080 });
    assert.match(said, /^web\d+ 192\.168\.77\.3 /);
  });

  test("a task reaches its own service through any node, and external hosts from its node's address", async (t) => {
    const tasks = await tasksOn(t, 1, 2);
    await lab.client.serve({ port: 7000, name: "world" });
    for (const task of tasks)
      for (const family of FAMILIES) {
        for (const protocol of PROTOCOLS) {
          for (const node of lab.nodes) {
            const answers = [];
            for (let call = 0; call < 2; call += 1)
              answers.push(nameOf(await task.peer.call({ protocol, host: node.address[family], port: 8080 })));
            const what = `${task.node.id} to ${node.id} ${family} ${protocol}`;
            assert.deepEqual(answers.sort(), tasks.map(({ name }) => name).sort(), what);
          }
          const said = await task.peer.call({ protocol, host: CLIENT[family], port: 7000 });
          assert.equal(seen(said), `world ${task.node.address[family]}`);
        }
      }
  });

  test("a task that is also on the node's bridge is reachable both ways, and sends through the mesh", async (t) => {
    t.after(() => lab.clear());
    const node = lab.node(1);
    const task = await lab.addTask("web", node, { unattached: true });
    lab.publish("web", "8080");
    await lab.apply();
    inside(
      node.host,
      `ip link add bridged type veth peer name eth0 netns ${task.peer.pid}
       ip addr add 172.30.0.1/16 dev bridged; ip addr add fd30::1/64 dev bridged nodad; ip link set bridged up`,
    );
    inside(
      task.peer,
      `ip addr add 172.30.0.5/16 dev eth0; ip addr add fd30::5/64 dev eth0 nodad; ip link set eth0 up; ip link set lo up
       ip route add default via 172.30.0.1; ip route add default via fd30::1`,
    );
    const { v4, v6 } = node.address;
    inside(lab.client, `ip route add 172.30.0.0/16 via ${v4}; ip route add fd30::/64 via ${v6}`);
    t.after(() => inside(lab.client, "ip route del 172.30.0.0/16; ip route del fd30::/64"));
    for (const when of ["attached", "attached again"]) {
      await lab.attach(task);
      assert.match(inside(task.peer, "ip route"), /^default via 169\.254\.7\.1 dev ingress0 /m, when);
      assert.match(inside(task.peer, "ip -6 route"), /^default via fd00:254::1 dev ingress0 /m, when);
      for (const family of FAMILIES) {
        const host = family === "v4" ? "172.30.0.5" : "fd30::5";
        assert.match(inside(task.peer, `ip route get ${CLIENT[family]} from ${host}`), / dev eth0 /, when);
        assert.equal(seen(await lab.client.call({ host, port: 80 })), `${task.name} ${CLIENT[family]}`, when);
        const said = await lab.client.call({ host: lab.node(2).address[family], port: 8080 });
        assert.equal(seen(said), `${task.name} ${CLIENT[family]}`, when);
      }
    }
  });

  test("one client address and port makes three distinct connections to one task through three nodes", async (t) => {
    await tasksOn(t, 3);
    for (const [family, localPort] of [
      ["v4", 40_001],
      ["v6", 40_002],
    ] as const) {
      const opened = [];
      for (const node of lab.nodes)
        opened.push(await lab.client.open({ host: node.address[family], port: 8080, localPort }));
      for (const { said } of opened)
        assert.equal(seen(said), `web${said.match(/^web(\d+)/)?.[1] ?? ""} ${CLIENT[family]}`);
      const ports = opened.map(({ said }) => said.split(" ")[2]);
      assert.equal(new Set(ports).size, 3, `the task tells them apart: ${ports.join()}`);
      for (let round = 0; round < 3; round += 1)
        for (const { connection } of opened)
          assert.equal(await lab.client.say({ connection, text: `${connection} ${round}` }), `${connection} ${round}`);
    }
  });

  test("a connection stays with its task while other tasks change and while that task drains", async (t) => {
    const [task, other] = await tasksOn(t, 2, 3);
    assert.ok(task !== undefined && other !== undefined);
    const opened = [];
    for (const node of lab.nodes)
      for (const family of FAMILIES)
        for (let call = 0; call < 2; call += 1)
          opened.push(await lab.client.open({ host: node.address[family], port: 8080 }));
    const mine = opened.filter(({ said }) => nameOf(said) === task.name);
    assert.equal(mine.length, opened.length / 2);
    const stay = async (when: string): Promise<void> => {
      for (const { connection } of mine)
        assert.equal(await lab.client.say({ connection, text: when }), when, `${when}: ${connection}`);
    };
    await stay("at first");
    const third = await lab.addTask("web", lab.node(1));
    await lab.apply();
    await stay("with one more");
    await lab.endTask(other);
    await lab.apply();
    await stay("with one less");
    lab.setServing(task, false);
    await lab.apply();
    await stay("draining");
    for (const node of lab.nodes)
      for (let call = 0; call < 3; call += 1)
        assert.equal(nameOf(await lab.client.call({ host: node.address.v4, port: 8080 })), third.name);
    lab.publish("other", "9090");
    await lab.apply();
    await stay("with another port");
  });

  test("connections to a task that is gone are reset, through its own node and through others", async (t) => {
    const [task] = await tasksOn(t, 2, 3);
    assert.ok(task !== undefined);
    const opened = [];
    for (const node of lab.nodes)
      for (const family of FAMILIES)
        for (let call = 0; call < 2; call += 1)
          opened.push({ node, family, ...(await lab.client.open({ host: node.address[family], port: 8080 })) });
    await lab.cutTask(task);
    // The first node gets the update late, so its packets go to a node that no longer has the task.
    await lab.apply(lab.nodes.slice(1));
    for (const { connection, said, node, family } of opened) {
      const expected: string = nameOf(said) === task.name ? "ECONNRESET" : "hello";
      assert.equal(await lab.client.say({ connection, text: "hello" }), expected, `${node.id} ${family}`);
    }
    await lab.apply();
    for (const node of lab.nodes)
      for (let call = 0; call < 3; call += 1)
        assert.doesNotMatch(await lab.client.call({ host: node.address.v4, port: 8080 }), new RegExp(task.name));
  });

  test("a client that reuses a source port after its task is gone reaches a live task", async (t) => {
    const [task] = await tasksOn(t, 2);
    assert.ok(task !== undefined);
    inside(lab.client, "sysctl -qw net.ipv4.tcp_tw_reuse=1");
    const targets = lab.nodes.flatMap((node, index) =>
      FAMILIES.map((family, half) => ({
        host: node.address[family],
        port: 8080,
        localPort: 42_001 + 2 * index + half,
      })),
    );
    for (const target of targets) assert.equal(nameOf(await lab.client.call(target)), task.name);
    // A connection cut before it closes stays in conntrack, and the next one from the same port is reset.
    const closing = `ss -Htn exclude time-wait '( ${targets.map(({ localPort }) => `sport = :${localPort}`).join(" or ")} )'`;
    await spinUntil(() => inside(lab.client, closing) === "");
    await lab.cutTask(task);
    const next = await lab.addTask("web", lab.node(3));
    await lab.apply();
    // The client's kernel allows a port to be reused after a second.
    await setTimeout(1_100);
    for (const target of targets) assert.equal(nameOf(await lab.client.call(target)), next.name, target.host);
  });

  test("a steady UDP client moves to another task when its own is gone, and reaches one once the port is published", async (t) => {
    const tasks = [...(await tasksOn(t, 2, 3))];
    for (const [family, localPort] of [
      ["v4", 41_001],
      ["v6", 41_002],
    ] as const) {
      const target = { protocol: "udp", host: lab.node(1).address[family], localPort } as const;
      const first = nameOf(await lab.client.call({ ...target, port: 8080 }));
      assert.equal(nameOf(await lab.client.call({ ...target, port: 8080 })), first, "one client stays with one task");
      assert.equal(await lab.client.call({ ...target, port: 9090 }), "ECONNREFUSED");
      const own = tasks.find(({ name }) => name === first) ?? assert.fail(`no task ${first}`);
      await lab.cutTask(own);
      tasks.push(await lab.addTask("web", own.node));
      lab.publish("web", "8080", "8080/udp", "9090/udp");
      await lab.apply();
      const said = nameOf(await lab.client.call({ ...target, port: 8080 }));
      assert.ok(tasks.some(({ name }) => name === said) && said !== first, `${family}: ${said}`);
      assert.match(await lab.client.call({ ...target, port: 9090 }), /^web\d+ /, family);
      lab.publish("web", "8080", "8080/udp");
      await lab.apply();
    }
  });

  test("a steady UDP sender follows its port from a stopping task, to another service, and out of the mesh", async (t) => {
    const [old = assert.fail("no task")] = await tasksOn(t, 2);
    const { address, host } = lab.node(1);
    const senders = [
      ...FAMILIES.map((family) => [lab.client, address[family]] as const),
      ...[address.v4, address.v6, "127.0.0.2"].map((own) => [host, own] as const),
    ];
    const reaches = async (expected: string): Promise<void> => {
      await lab.apply();
      for (const [at, [peer, to]] of senders.entries())
        assert.equal(
          nameOf(await peer.call({ protocol: "udp", host: to, port: 8080, localPort: 41_010 + at })),
          expected,
          to,
        );
    };
    await reaches(old.name);
    const next = await lab.addTask("web", lab.node(3));
    lab.setServing(old, false);
    await reaches(next.name);
    lab.publish("web", "8080");
    lab.publish("api", "8080/udp");
    const other = await lab.addTask("api", lab.node(2));
    await reaches(other.name);
    lab.publish("api", "9090/udp");
    await reaches("ECONNREFUSED");
    lab.publish("web", "8080/udp");
    await reaches(next.name);
  });

  test("a port without tasks refuses at once, and an unpublished port returns to the node", async (t) => {
    const [task] = await tasksOn(t, 2);
    assert.ok(task !== undefined);
    // No task answers on a link-local address either, since it is valid on one link only.
    const [, linkLocal = ""] = /inet6 (fe80:\S+)\//.exec(inside(lab.node(1).host, "ip -6 addr show eth0")) ?? [];
    for (const client of [lab.client, lab.node(1).host])
      assert.equal(await client.call({ host: `${linkLocal}%eth0`, port: 8080 }), "ECONNREFUSED");
    lab.setServing(task, false);
    await lab.apply();
    for (const node of lab.nodes)
      for (const family of FAMILIES) {
        const target = { host: node.address[family], port: 8080 };
        for (const protocol of PROTOCOLS) assert.equal(await lab.client.call({ ...target, protocol }), "ECONNREFUSED");
        assert.equal(await node.host.call(target), "ECONNREFUSED");
      }
    lab.publish("web");
    await lab.apply();
    const own = await MeshPeer.start({ netnsOf: lab.node(1).host.pid });
    await own.serve({ port: 8080, name: "own" });
    assert.equal(seen(await lab.client.call({ host: lab.node(1).address.v4, port: 8080 })), `own ${CLIENT.v4}`);
    await own.stop();
    lab.publish("web", "8080");
    lab.setServing(task, true);
    await lab.apply();
    assert.equal(nameOf(await lab.client.call({ host: lab.node(1).address.v4, port: 8080 })), task.name);
  });

  test("tasks are reachable only through published ports, and only nodes can send encapsulated packets", async (t) => {
    const [task] = await tasksOn(t, 2);
    assert.ok(task !== undefined);
    inside(lab.client, `ip route add 10.255.0.0/16 via ${lab.node(2).address.v4}`);
    t.after(() => inside(lab.client, "ip route del 10.255.0.0/16"));
    const direct = { host: task.address.v4, port: 80, withinMs: LOST_MS };
    assert.equal(await lab.client.call(direct), "lost");
    inside(lab.node(2).host, "nft flush chain inet tsm forward");
    assert.equal(seen(await lab.client.call(direct)), `${task.name} ${CLIENT.v4}`, "without our rule it is reached");
    inside(lab.client, "ip route del 10.255.0.0/16; ip route add 10.255.0.0/16 dev lo");

    // The client host pretends to be a node.
    inside(
      lab.client,
      `ip link add fake address 02:42:0a:ff:00:09 type vxlan id 4096 dstport 4789 local ${CLIENT.v4} remote ${lab.node(2).address.v4}
       ip addr add 10.254.0.1/32 dev fake; ip link set fake up
       ip route add ${task.address.v4} dev fake src 10.254.0.1; ip neigh add ${task.address.v4} lladdr 02:42:0a:ff:00:02 dev fake`,
    );
    t.after(() => inside(lab.client, "ip link del fake"));
    const arrived = (): number =>
      Number(/vx0:\s*\d+\s+(\d+)/.exec(inIngress(lab.node(2), "cat /proc/net/dev"))?.[1] ?? Number.NaN);
    const before = arrived();
    assert.equal(await lab.client.call(direct), "lost");
    assert.equal(arrived(), before);
    inside(lab.node(2).host, "nft flush chain inet tsm input");
    assert.equal(await lab.client.call(direct), "lost");
    assert.ok(arrived() > before, "without our rule they come in");
    assert.ok((await lab.repair(lab.node(2))).includes("the rules on this node"));
    const after = arrived();
    assert.equal(await lab.client.call(direct), "lost");
    assert.equal(arrived(), after);
  });

  test("the mesh works with a host firewall that drops forwarded packets", async (t) => {
    const tasks = await tasksOn(t, 1, 2);
    const names = tasks.map(({ name }) => name).sort();
    const node = lab.node(1);
    inside(
      node.host,
      "nft add table inet host; nft 'add chain inet host forward { type filter hook forward priority 10; policy drop; }'",
    );
    t.after(() => inside(node.host, "nft delete table inet host"));
    assert.equal(await lab.client.call({ host: node.address.v4, port: 8080, withinMs: LOST_MS }), "lost");
    assert.deepEqual(await lab.repair(node), ["the accept rules in the host's firewall"]);
    for (const family of FAMILIES)
      for (const protocol of PROTOCOLS) {
        const answers = [];
        for (let call = 0; call < 2; call += 1)
          answers.push(nameOf(await lab.client.call({ protocol, host: node.address[family], port: 8080 })));
        assert.deepEqual(answers.sort(), names);
      }
    assert.deepEqual(await lab.repair(node), []);
  });

  test("reports and repairs state that was removed externally", async (t) => {
    const tasks = await tasksOn(t, 1, 2);
    const names = tasks.map(({ name }) => name).sort();
    const node = lab.node(1);
    const veth = inIngress(node, "ip -br link").match(/^(c-\w+)@/m)?.[1] ?? assert.fail("no veth");
    const breakings: readonly (readonly [where: "host" | "ingress", script: string, words: RegExp])[] = [
      ["host", "nft flush ruleset", /the rules on this node.*the published ports/],
      ["host", "nft delete element inet tsm ports { tcp . 8080 }", /the published ports/],
      ["host", "nft flush chain inet tsm tcp_8080", /the rules on this node/],
      ["host", "nft flush set inet tsm peers4", /the set peers4/],
      ["host", "ip link delete tsm0", /the interface tsm0.*the interface host0/],
      ["host", "ip link set tsm0 down", /the interface tsm0/],
      ["host", "ip addr flush dev tsm0", /the address 169\.254\.7\.1/],
      ["host", "ip route del 10.255.0.0/16", /the route to 10\.255\.0\.0\/16 on this node/],
      ["ingress", "echo 0 > /proc/sys/net/ipv4/ip_forward", /net\/ipv4\/ip_forward/],
      ["host", "echo 0 > /proc/sys/net/ipv4/conf/tsm0/route_localnet", /route_localnet/],
      ["ingress", "nft flush ruleset", /the rules in the ingress namespace.*the egress rule for other nodes/],
      ["ingress", "nft flush set inet mesh local4", /the set local4 of this node.s tasks/],
      ["ingress", "ip link delete vx0", /the interface vx0/],
      ["ingress", `ip link delete ${veth}`, /the veth to 10\.255\.1\.\d+/],
      ["ingress", `ip link set ${veth} down`, /the route to 10\.255\.1\.\d+/],
      ["ingress", "ip route flush table main", /route 10\.255\.1\.\d+ via 10\.255\.0\.2/],
      ["ingress", "ip rule del pref 100; ip -6 rule del pref 100", /the policy routing rule for replies/],
      ["ingress", "ip route flush table 100", /the route to 0\.0\.0\.0\/0 in the ingress namespace/],
      ["ingress", "ip neigh flush dev vx0 nud permanent", /neighbour 10\.255\.0\.2/],
      ["ingress", "bridge fdb del 02:42:0a:ff:00:02 dev vx0 dst 192.168.77.2", /forward 02:42:0a:ff:00:02/],
      ["ingress", "ip route add 10.255.9.9 via 10.255.0.2 dev vx0 onlink", /route 10\.255\.9\.9 .* \(stale\)/],
      ["ingress", "echo 1 > /proc/sys/net/ipv4/conf/vx0/rp_filter", /rp_filter/],
    ];
    for (const [where, script, words] of breakings) {
      if (where === "host") inside(node.host, script);
      else inIngress(node, script);
      assert.match((await lab.repair(node)).join(", "), words, script);
      for (const [entry, family] of [
        [node, "v4"],
        [node, "v6"],
        [lab.node(2), "v4"],
        [lab.node(2), "v6"],
      ] as const) {
        const answers = [];
        for (let call = 0; call < 2; call += 1)
          answers.push(nameOf(await lab.client.call({ host: entry.address[family], port: 8080 })));
        assert.deepEqual(answers.sort(), names, `${script}: by ${entry.id} ${family}`);
      }
      assert.deepEqual(await lab.repair(node), [], `${script}: repaired once`);
    }
  });

  test("a restarted daemon adopts the existing state, keeps connections and duplicates nothing", async (t) => {
    const [task] = await tasksOn(t, 2);
    assert.ok(task !== undefined);
    const opened = [];
    for (const node of lab.nodes) opened.push(await lab.client.open({ host: node.address.v4, port: 8080 }));
    const links = inIngress(lab.node(2), "ip -br link");
    for (const node of lab.nodes) {
      await node.mesh.stop();
      assert.equal(
        nameOf(await lab.client.call({ host: node.address.v4, port: 8080 })),
        task.name,
        "it serves on without a daemon",
      );
      await lab.startMesh(node);
    }
    await lab.attach(task);
    assert.equal(inIngress(lab.node(2), "ip -br link"), links);
    for (const { connection } of opened) assert.equal(await lab.client.say({ connection, text: "on" }), "on");
    for (const node of lab.nodes) assert.deepEqual(await lab.repair(node), []);
    // A task that ended while the daemon was down.
    await lab.startMesh(task.node);
    lab.forgetTask(task);
    await lab.apply();
    assert.match((await lab.repair(task.node)).join(), /the veth to 10\.255\.1\.\d+ \(stale\)/);
    assert.doesNotMatch(inIngress(task.node, "ip -br link"), /c-/);
    assert.deepEqual(await lab.repair(task.node), []);
  });

  test("tearing down a node's mesh leaves nothing behind", async (t) => {
    const node = lab.node(3);
    const state = (): string =>
      inside(node.host, "ip -br link; ip addr; ip route; ip -6 route; ip rule; nft list ruleset").replaceAll(
        / expires \w+/g,
        "",
      );
    await node.mesh.ask("stop", { remove: true });
    const before = state();
    assert.ok(!existsSync(join(node.dir, "ingress")));
    await lab.startMesh(node);
    t.after(() => lab.startMesh(node));
    await tasksOn(t, 3);
    assert.notEqual(state(), before);
    inside(
      node.host,
      "nft add table inet host; nft 'add chain inet host forward { type filter hook forward priority 10; policy drop; }'",
    );
    await lab.repair(node);
    await lab.clear();
    await node.mesh.ask("stop", { remove: true });
    assert.doesNotMatch(inside(node.host, "nft list ruleset"), /tsswarm|tsm/);
    inside(node.host, "nft delete table inet host");
    assert.equal(state(), before);
    assert.ok(!existsSync(join(node.dir, "ingress")));
    await node.mesh.ask("stop", { remove: true });
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
