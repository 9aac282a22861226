// The block of metadata services, with real packets. The test's network namespace has no link to the real host, and a
// peer in it plays every cloud.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";

import type { ContainerNetwork } from "../../agent/container/deps.ts";
import { NetworkGuard } from "../../agent/container/guard/guard.ts";
import type { MetadataAccess } from "../../proto/model/network/metadata.ts";
import { type BridgeContainer, BridgeLab, NODE, OUTSIDE, OUTSIDE_V6, bound, inside, sh } from "./support/bridge-lab.ts";
import { call } from "./support/network-peer.ts";
import { inOwnNetwork } from "./support/own-network.ts";

const AZURE = "168.63.129.16";
const CLOUDS = [
  ...["169.254.169.254", "100.100.100.200", AZURE],
  ...["fd00:ec2::254", "fd20:ce::254", "fd00:c1::a9fe:a9fe", "fd00:42::42", "fd00:a9fe:a9fe::1"],
];

let lab: BridgeLab;

/** The distinct outcomes of a connection to each cloud. */
async function outcomes({ peer }: BridgeContainer): Promise<string> {
  const answers = await Promise.all(CLOUDS.map((host) => peer.call({ protocol: "tcp", host, port: 7000 })));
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
  const inner = { resume: nothing, detach: nothing } as unknown as ContainerNetwork;
  const around = ({ address, addressV6 }: BridgeContainer) => guard.around(inner, () => [address, addressV6]);
  const resume = (container: BridgeContainer, metadata: MetadataAccess): Promise<void> => {
    const request = { taskId: "t", networks: [], ports: [], dnsServers: [], metadata };
    return around(container).resume({ containerId: container.id, pid: container.peer.pid, network: request }, bound());
  };
  return { blocked, resume, detach: (container: BridgeContainer) => around(container).detach(container.id, bound()) };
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
    const all = async (): Promise<string> => (await Promise.all([old, role, usual].map(outcomes))).join();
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
}

await inOwnNetwork({ url: import.meta.url }, tests);
