// The WireGuard tunnel and an encrypted overlay between two nodes. Both run in this process and listen on loopback, on
// different ports. The file reruns itself in new namespaces.

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { NetworkTable } from "../../agent/network/component.ts";
import { NetworkComponents } from "../../agent/network/components.ts";
import { Overlay } from "../../agent/network/overlay/overlay.ts";
import { NO_CHANGES } from "../../agent/network/table/change-tracker.ts";
import { WireguardTunnel } from "../../agent/network/tunnel/tunnel.ts";
import { NetworkWorker } from "../../native/index.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { EndpointEntry, NetworkEntry, NodeEntry } from "../../proto/gen/networks.ts";
import { TunnelEntry } from "../../proto/gen/tunnel.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { inside, sh } from "./support/mesh-lab.ts";
import { MeshPeer } from "./support/mesh-peer.ts";
import { inOwnNetwork } from "./support/own-network.ts";

const NETWORK = NetworkEntry.fromPartial({
  id: "app",
  name: "app",
  driver: "overlay",
  vni: 5_000,
  subnets: ["10.60.0.0/24"],
  mtu: 1_390,
  encrypted: true,
});
const ADDRESS = { advertised: "127.0.0.1", dataPathAddr: "" };
const worker = new NetworkWorker();

/** A node with one container. Each node has its own copy of the table. */
class Node {
  readonly id: string;
  readonly address: string;
  readonly runDir: string;
  readonly container: MeshPeer;
  entry: NodeEntry;
  tunnel: WireguardTunnel;
  components: NetworkComponents;
  #table: NetworkTable = tableOf([]);

  constructor(number: number, container: MeshPeer) {
    this.id = `n${number}`;
    this.address = `10.60.0.${number}`;
    this.runDir = mkdtempSync(join(tmpdir(), "tsswarm-tunnel-"));
    this.container = container;
    const tunnel = TunnelEntry.fromPartial({ address: `10.0.0.${number}`, port: 7_000 + number, mtu: 1_440 });
    this.entry = NodeEntry.fromPartial({ id: this.id, dataPathAddr: "127.0.0.1", dataPathPort: 4_789, tunnel });
    [this.tunnel, this.components] = this.#open();
  }

  /** Simulates a restart of the daemon. */
  async restart(): Promise<void> {
    await this.components.stop({ remove: false }, bound());
    [this.tunnel, this.components] = this.#open();
  }

  /** Puts the keys that the node reports in its entry, as the leader would. */
  async report(more: Partial<TunnelEntry> = {}): Promise<void> {
    const { nextPublicKey, publicKey } = await this.tunnel.support(ADDRESS);
    const tunnel = TunnelEntry.fromPartial({ ...this.entry.tunnel, publicKey, nextPublicKey, ...more });
    this.entry = { ...this.entry, tunnel };
  }

  async take(table: NetworkTable): Promise<void> {
    this.#table = table;
    assert.ok(await this.components.follow(table.nodes.get(this.id), NO_CHANGES, bound()));
    if (this.components.attached.size > 0) return;
    const attachments = [{ network: NETWORK, addresses: [`${this.address}/24`] }];
    const { pid } = this.container;
    await this.components.attach({ containerId: this.id, taskId: this.id, pid, attachments, dnsServers: [] }, bound());
  }

  async repair(): Promise<readonly string[]> {
    const found: string[] = [];
    for (const part of this.components.all) found.push(...(await this.components.repair(part, bound())));
    return found;
  }

  #open(): [WireguardTunnel, NetworkComponents] {
    const { id: nodeId, runDir } = this;
    const tunnel = new WireguardTunnel({ worker, runDir, clock: systemClock, logger: silentLogger });
    const components = new NetworkComponents({
      make: ({ dataPathAddr: addr }) => [
        tunnel.component(nodeId),
        new Overlay({ worker, nodeId, dir: join(runDir, "netns"), dataPath: { addr, port: 4_789, mtu: 1_500 } }),
      ],
      table: () => this.#table,
      logger: silentLogger,
    });
    return [tunnel, components];
  }
}

function tableOf(nodes: readonly Node[]): NetworkTable {
  const endpoint = ({ address, id }: Node): EndpointEntry =>
    EndpointEntry.fromPartial({ taskId: id, nodeId: id, addresses: [{ networkId: "app", address: `${address}/24` }] });
  return {
    networks: new Map([[NETWORK.id, NETWORK]]),
    nodes: new Map(nodes.map(({ entry }) => [entry.id, entry])),
    services: new Map(),
    endpoints: new Map(nodes.map((node) => [node.id, endpoint(node)])),
  };
}

function tests(): void {
  let a: Node;
  let b: Node;
  const publish = async (): Promise<void> => {
    for (const node of [a, b]) await node.take(tableOf([a, b]));
  };
  const call = (): Promise<string> => a.container.call({ protocol: "udp", host: b.address, port: 80, withinMs: 300 });
  const untilConnected = (): Promise<unknown> => eventually(async () => (await call()).startsWith("b ") || undefined);

  before(async () => {
    sh("ip link set lo mtu 1500 up");
    [a, b] = [new Node(1, await MeshPeer.start()), new Node(2, await MeshPeer.start())];
    await b.container.serve({ port: 80, name: "b" });
    for (const node of [a, b]) await node.report();
  });

  after(async () => {
    for (const node of [a, b]) {
      await node.components.stop({ remove: true }, bound());
      await node.container.stop();
      rmSync(node.runDir, { recursive: true });
    }
    await worker.stop();
  });

  test("a port in use keeps new containers off encrypted networks, with the reason, until it is free", async () => {
    const socket = createSocket("udp4");
    await once(socket.bind(7_001), "listening");
    await publish();
    await a.components.admit([], bound());
    await assert.rejects(
      a.components.admit([NETWORK.id], bound()),
      /network app is encrypted, .* UDP port 7001 is in use/,
    );
    assert.equal(a.tunnel.address(), undefined);
    assert.equal(await call(), "lost");
    socket.close();
    await a.components.admit([NETWORK.id], bound());
    await untilConnected();
    assert.deepEqual([a.tunnel.address(), a.tunnel.addressOf(b.id)], ["10.0.0.1", "10.0.0.2"]);
    const peer = (await a.tunnel.peers(bound())).get(b.id);
    assert.deepEqual([peer?.endpoint, peer?.allowedIps], [{ address: "127.0.0.1", port: 7_002 }, ["10.0.0.2/32"]]);
    assert.ok(peer !== undefined && Math.min(peer.lastHandshakeAtMs, peer.receivedBytes, peer.sentBytes) > 0);
    assert.deepEqual(await a.repair(), []);
  });

  test("full packets fit the path without fragments", async () => {
    inside(a.container, `bash -c 'head -c ${NETWORK.mtu - 28} /dev/zero > /dev/udp/${b.address}/9'`);
    await untilConnected();
    const [names = [], values = []] = readFileSync("/proc/net/snmp", "utf8")
      .split("\n")
      .map((line) => line.split(" "));
    assert.equal(values[names.indexOf("FragCreates")], "0");
  });

  test("a key change survives a restart at each step, and peers follow it without a new table", async () => {
    const { publicKey } = await a.tunnel.support(ADDRESS);
    await a.report({ rotateKey: true });
    await publish();
    await a.tunnel.changed.wait(bound());
    const { nextPublicKey } = await a.tunnel.support(ADDRESS);
    await a.restart();
    await publish();
    await a.report();
    assert.deepEqual([a.entry.tunnel?.publicKey, a.entry.tunnel?.nextPublicKey], [publicKey, nextPublicKey]);
    await publish();
    await a.tunnel.changed.wait(bound());
    await a.restart();
    await a.take(tableOf([a, b]));
    await eventually(async () => (await b.tunnel.peers(bound())).get(a.id)?.publicKey === nextPublicKey || undefined);
    await untilConnected();
    await a.report({ rotateKey: false });
    assert.deepEqual([a.entry.tunnel?.publicKey, a.entry.tunnel?.nextPublicKey], [nextPublicKey, ""]);
    await publish();
    await untilConnected();
  });

  test("a new data path address leaves the containers' interfaces alone", async () => {
    const links = inside(a.container, "ip -o link");
    a.entry = { ...a.entry, dataPathAddr: "127.0.0.2" };
    await publish();
    // With an unencrypted network, the components are replaced.
    const table = tableOf([a, b]);
    const [component] = a.components.all;
    await a.take({ ...table, networks: new Map(table.networks).set("x", { ...NETWORK, id: "x", encrypted: false }) });
    assert.notEqual(a.components.all[0], component);
    assert.equal(inside(a.container, "ip -o link"), links);
    await untilConnected();
  });

  test("a container without its interface does not fall back on its default route, and repairs restore both", async () => {
    inside(
      a.container,
      "ip link add eth0 type veth peer name other; ip link set eth0 up; ip route add default dev eth0",
    );
    sh(`nsenter --net=${a.runDir}/netns/overlay-app ip link del vx0; nsenter --net=${a.tunnel.path} ip link del wg0`);
    assert.match(inside(a.container, `ip route get ${b.address} 2>&1 || true`), /No route to host/);
    assert.deepEqual((await a.repair()).slice(0, 2), ["the WireGuard device", "the VXLAN device of network app"]);
    await untilConnected();
  });

  test("a node that loses its tunnel removes the device and stays cut off", async () => {
    a.entry = { ...a.entry, tunnel: undefined };
    await publish();
    assert.equal(await call(), "lost");
    assert.equal((await b.tunnel.peers(bound())).size, 0);
    assert.ok(!existsSync(join(a.runDir, "wireguard-go")));
    assert.doesNotMatch(readFileSync("/proc/net/udp", "utf8"), /:(1B59|12B5) /, "neither port 7001 nor 4789 is open");
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
