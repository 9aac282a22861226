// The block of metadata services and the source filter, with real packets. The test's network namespace has no link to
// the real host, and a peer in it plays every cloud.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, after, before, test } from "node:test";

import type { ContainerNetwork } from "../../agent/container/deps.ts";
import { NetworkGuard } from "../../agent/container/guard/guard.ts";
import { filterInterface } from "../../agent/network/guard/source-filter.ts";
import { NamespaceClient } from "../../agent/network/mesh/namespace-client.ts";
import type { MetadataAccess } from "../../proto/model/network/metadata.ts";
import { spinUntil } from "../support/time/spin-until.ts";
import { type BridgeContainer, BridgeLab, NODE, OUTSIDE, OUTSIDE_V6, bound, inside, sh } from "./support/bridge-lab.ts";
import { Peer, call } from "./support/network-peer.ts";
import { inOwnNetwork } from "./support/own-network.ts";

const AZURE = "168.63.129.16";
const CLOUDS = [
  ...["169.254.169.254", "100.100.100.200", AZURE],
  ...["fd00:ec2::254", "fd20:ce::254", "fd00:c1::a9fe:a9fe", "fd00:42::42", "fd00:a9fe:a9fe::1"],
];
const ON_LAN = { v4: "10.9.0.7", v6: "fd99::7", mac: "02:00:00:00:00:07" };

let lab: BridgeLab;

/** The distinct outcomes of a connection to each cloud. */
async function outcomes({ peer }: Pick<BridgeContainer, "peer">, withinMs?: number): Promise<string> {
  const answers = await Promise.all(
    CLOUDS.map((host) => peer.call({ protocol: "tcp", host, port: 7000, ...(withinMs && { withinMs }) })),
  );
  return [...new Set(answers.map((answer) => answer.split(" ")[0]))].join();
}

/** Restarts as a daemon does that finds these containers' records. */
async function restart(blocksInherited: boolean, records: readonly (readonly [BridgeContainer, MetadataAccess?])[]) {
  await lab.network.stop({ remove: false }, bound());
  lab.renew();
  const dir = join(lab.dir, "containers");
  for (const [{ address, addressV6, id }, metadata] of records) {
    mkdirSync(join(dir, id), { recursive: true });
    writeFileSync(join(dir, id, "task.json"), JSON.stringify({ addresses: [address, addressV6], metadata }));
  }
  const { clock, network } = lab;
  const blocked: string[] = [];
  const onBlocked = (id: string): void => void blocked.push(id);
  const guard = new NetworkGuard({
    worker: network.worker,
    filter: network.metadata,
    clock,
    blocksInherited,
    onBlocked,
  });
  await guard.open([dir], bound());
  await network.start(bound());
  const nothing = (): Promise<void> => Promise.resolve();
  const inner = { attach: nothing, resume: nothing, detach: nothing } as unknown as ContainerNetwork;
  const around = ({ address, addressV6 }: BridgeContainer) => guard.around(inner, () => [address, addressV6]);
  const resume = (container: BridgeContainer, metadata: MetadataAccess, managesNetwork = false): Promise<void> => {
    const request = { taskId: "t", networks: [], ports: [], dnsServers: [], metadata, managesNetwork };
    return around(container).resume({ containerId: container.id, pid: container.peer.pid, network: request }, bound());
  };
  return {
    blocked,
    guard: guard.around(inner, () => [ON_LAN.v4, ON_LAN.v6]),
    resume,
    detach: (container: BridgeContainer) => around(container).detach(container.id, bound()),
  };
}

/** Connects eth0 to the physical network, whose router is the cloud. */
function plugIntoLan({ pid }: Peer, mac: string): void {
  sh(`ip link add link wire name eth0 address ${mac} netns ${pid} type macvlan mode bridge`);
  inside(
    pid,
    `ip address add ${ON_LAN.v4}/24 dev eth0; ip address add ${ON_LAN.v6}/64 dev eth0 nodad; ip link set eth0 up
    ip route add default via ${OUTSIDE}; ip route add default via ${OUTSIDE_V6}`,
  );
  inside(lab.outside.pid, "ip neigh flush all");
}

async function onLan(t: TestContext, metadata: MetadataAccess): Promise<Peer> {
  const peer = await Peer.start();
  t.after(async () => {
    inside(peer.pid, "ip link delete eth0");
    await peer.stop();
  });
  const { guard } = await restart(false, []);
  const network = { taskId: "t", networks: [], ports: [], dnsServers: [], metadata };
  await guard.attach({ containerId: "lan", pid: peer.pid, network }, bound());
  plugIntoLan(peer, ON_LAN.mac);
  const device = { name: "eth0", mac: ON_LAN.mac, addresses: [ON_LAN.v4, ON_LAN.v6], isOnLan: true };
  await filterInterface(new NamespaceClient({ worker: lab.network.worker, path: "" }), peer.pid, device);
  return peer;
}

/** Makes the container send from this address. */
function sendAs({ peer }: BridgeContainer, address: string): void {
  inside(peer.pid, `ip address add ${address}/32 dev eth0; ip route change $(ip route show default) src ${address}`);
}

function tests(): void {
  before(async () => {
    assert.equal(sh("ip route; ip -6 route"), "", "nothing leads out of this namespace");
    lab = await BridgeLab.start();
    for (const host of CLOUDS) {
      inside(lab.outside.pid, `ip address add ${host} dev eth0 ${host.includes(":") ? "nodad" : ""}`);
      sh(`ip route add ${host} via ${host.includes(":") ? OUTSIDE_V6 : OUTSIDE}`);
    }
    // A UDP server that is not bound to one address replies from the route's.
    inside(lab.outside.pid, `ip route add ${NODE} dev eth0 src ${AZURE}`);
  });

  after(() => lab.stop());

  test("every cloud refuses at once, but DNS, NTP, health probes and the host itself work", async (t) => {
    const container = await lab.container(t, "8080:80");
    const { peer } = container;
    assert.equal(await outcomes(container), "ECONNREFUSED");
    assert.equal(await peer.call({ protocol: "udp", host: AZURE, port: 7000 }), "ECONNREFUSED");
    for (const [protocol, port] of [
      ["udp", 53],
      ["tcp", 53],
      ["udp", 123],
    ] as const) {
      await lab.outside.serve({ protocol, port, name: "open" });
      assert.equal(await peer.call({ protocol, host: AZURE, port }), `open ${NODE}`);
    }
    assert.equal(await lab.outside.call({ protocol: "tcp", host: NODE, port: 8080 }), `${container.id} ${AZURE}`);
    assert.equal(await call({ protocol: "tcp", host: AZURE, port: 7000 }), `outside ${NODE}`);
    sh("nft flush ruleset");
    await lab.check();
    assert.equal(await outcomes(container), "ECONNREFUSED");
  });

  test("containers of 0.4.0 never lose their access, unless their node blocked it", async (t) => {
    const [old, role, usual] = [await lab.container(t), await lab.container(t), await lab.container(t)];
    const all = async (): Promise<string> =>
      (await Promise.all([old, role, usual].map((each) => outcomes(each)))).join();
    for (const [wasStrict, expected] of [
      [false, "outside,outside,ECONNREFUSED"],
      [true, "ECONNREFUSED,outside,ECONNREFUSED"],
    ] as const) {
      const { blocked, detach, resume } = await restart(wasStrict, [[old], [role, "allowed"], [usual, "blocked"]]);
      assert.equal(await all(), expected, "before they are resumed");
      await Promise.all([resume(old, "inherited"), resume(role, "allowed"), resume(usual, "blocked")]);
      sh("nft flush ruleset");
      await lab.network.repair();
      assert.equal(await all(), expected);
      await detach(role);
      assert.equal(await outcomes(role), "ECONNREFUSED");
      assert.deepEqual(blocked.sort(), wasStrict ? [old.id, usual.id] : [usual.id]);
    }
  });

  test("the access of a recorded container ends if it is never resumed", async (t) => {
    const lost = await lab.container(t);
    await restart(false, [[lost, "allowed"]]);
    assert.equal(await outcomes(lost), "outside");
    await lab.clock.advance(60_000);
    await lab.network.repair();
    assert.equal(await outcomes(lost), "ECONNREFUSED");
  });

  test("without a source filter, the address of a task with the exception still gets no answer", async (t) => {
    const [role, forger] = [await lab.container(t), await lab.container(t)];
    await (await restart(false, [])).resume(role, "allowed");
    sendAs(forger, role.address);
    assert.doesNotMatch(await forger.peer.call({ protocol: "tcp", host: AZURE, port: 7000, withinMs: 500 }), /outside/);
    assert.equal(await outcomes(role), "outside");
  });

  test("a container of 0.4.0 gets the source filter, unless its network is managed or was changed", async (t) => {
    const [vpn, changed, old] = [await lab.container(t), await lab.container(t), await lab.container(t)];
    inside(changed.peer.pid, "ip address add 198.51.100.9/32 dev eth0");
    const { resume } = await restart(false, [[vpn], [changed], [old]]);
    await Promise.all([vpn, changed, old].map((each) => resume(each, "inherited")));
    await resume({ ...vpn, id: "sidecar", address: "192.0.2.1", addressV6: "2001:db8::1" }, "inherited", true);
    const isFiltered = ({ peer }: BridgeContainer): boolean => inside(peer.pid, "nft list tables").includes("sources");
    await lab.clock.advance(60_000);
    await spinUntil(() => isFiltered(old));
    await lab.network.repair();
    assert.deepEqual([vpn, changed].map(isFiltered), [false, false]);
    assert.equal(await outcomes(old), "outside");
    const toNeighbor = { protocol: "tcp", host: vpn.address, port: 80, withinMs: 500 } as const;
    inside(vpn.peer.pid, `ip route add 198.51.100.9 via ${old.address}`);
    assert.equal(await old.peer.call(toNeighbor), `${vpn.id} ${old.address}`);
    inside(
      old.peer.pid,
      `ip address add 198.51.100.9/32 dev eth0; ip route add ${vpn.address} dev eth0 src 198.51.100.9`,
    );
    assert.doesNotMatch(await old.peer.call(toNeighbor), /198/);
  });

  test("on a macvlan network, the clouds answer only with the exception, except for DNS and their probes", async (t) => {
    await t.test("allowed", async (own) =>
      assert.equal(await outcomes({ peer: await onLan(own, "allowed") }), "outside"),
    );
    const peer = await onLan(t, "blocked");
    assert.match(await peer.call({ protocol: "tcp", host: OUTSIDE, port: 7000 }), /^outside/);
    assert.doesNotMatch(await outcomes({ peer }, 500), /outside/);
    assert.match(await peer.call({ protocol: "tcp", host: AZURE, port: 53 }), /^open/);
    await peer.serve({ protocol: "tcp", port: 80, name: "lan" });
    inside(lab.outside.pid, `ip route add ${ON_LAN.v4} dev eth0 src ${AZURE}`);
    assert.equal(await lab.outside.call({ protocol: "tcp", host: ON_LAN.v4, port: 80 }), `lan ${AZURE}`);
  });

  test("a filter does not block the interface that 0.4.0 connects under the same name after a rollback", async (t) => {
    const peer = await onLan(t, "blocked");
    inside(peer.pid, "ip link delete eth0");
    plugIntoLan(peer, "02:00:00:00:00:08");
    assert.match(await peer.call({ protocol: "tcp", host: OUTSIDE, port: 7000 }), /^outside/);
  });
}

await inOwnNetwork({ url: import.meta.url }, tests);
