// Network isolation, interface names and source address checks, with real packets between containers. Each test builds
// on the previous one.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { daemonPid } from "../../deploy/lab/process.ts";
import { type Datagram, DatagramPeer, type PeerInterface } from "./support/datagram-peer.ts";
import { NetworkContainers, hostnameIn, until } from "./support/network-containers.ts";
import { DEMO, urlOf } from "./support/network-probes.ts";
import { openTestLab } from "./support/test-lab.ts";
import { bound } from "./support/timeouts.ts";

type Path = Datagram & { readonly by: DatagramPeer; readonly at: DatagramPeer };

const FAMILIES = ["v4", "v6"] as const;
const lab = await openTestLab({ name: "isol", workers: 1 });
const containers = new NetworkContainers(lab, "m1");
const peers: DatagramPeer[] = [];
after(() => Promise.all(peers.map((peer) => peer.stop())));

async function peerIn(pid: number | "new" | undefined): Promise<DatagramPeer> {
  const peer = await DatagramPeer.start(pid ?? assert.fail("no process"));
  peers.push(peer);
  // The node's rules must also hold against a container with NET_ADMIN, which has no source filter.
  peer.sh("nft add table netdev tsswarm-sources; nft delete table netdev tsswarm-sources");
  return peer;
}

async function task(name: string, node: string, flags: string): Promise<DatagramPeer> {
  const placed = ["--hostname", name, "--constraint", `node.hostname==${node}`];
  await lab.create(name, ...placed, ...flags.split(" "), DEMO);
  return peerIn((await lab.untilRunning(name, 1))[0]?.status.container?.pid);
}

async function standalone(name: string, network = "bridge"): Promise<DatagramPeer> {
  await containers.run(name, { on: { [network]: {} }, ports: name === "tool" ? [{ HostPort: "8005" }] : [] });
  return peerIn((await containers.api.ok<{ State: { Pid: number } }>(`GET /containers/${name}/json`)).State.Pid);
}

function on(peer: DatagramPeer, name: string): PeerInterface {
  return peer.interfaces().find((each) => each.name === name) ?? assert.fail(`no interface ${name}`);
}

function gatewayOf(peer: DatagramPeer, family: "v4" | "v6"): string {
  return /via (\S+)/.exec(peer.sh(`ip -${family.slice(1)} route show default`))?.[1] ?? assert.fail("no gateway");
}

function namesOf(peer: DatagramPeer): string {
  return peer
    .interfaces()
    .map(({ name }) => name)
    .join();
}

const overlay = { Driver: "overlay", EnableIPv6: true };
await containers.network("red", overlay);
await containers.network("blue", overlay);
await containers.network("quick", { Driver: "overlay", Options: { "tsswarm.datapath": "direct" } });
await containers.network("own", { EnableIPv6: true });
const [web, db, far, plain, fast, tool, other, local, m1, w1] = await Promise.all([
  task("web", "m1", "--network red -p 8001:80"),
  task("db", "m1", "--network blue -p 8002:80 -p published=8003,target=80,mode=host"),
  task("far", "w1", "--network blue --network quick -p 8004:80"),
  task("plain", "m1", "--network red"),
  task("fast", "m1", "--network quick"),
  standalone("tool"),
  standalone("other"),
  standalone("local", "own"),
  peerIn(daemonPid(lab.lab, "m1")),
  peerIn(daemonPid(lab.lab, "w1")),
]);
const bridge = { web: on(web, "eth2"), db: on(db, "eth2"), plain: on(plain, "eth1"), tool: on(tool, "eth0") };
const gateway = on(m1, "tsswarm0");
other.sh(`ip route add ${bridge.db.v4} via ${gateway.v4}`);
for (const node of [m1, w1]) node.sh("for each in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 > $each; done");

/** Paths that the setting does not affect. */
const OPEN: readonly Path[] = [
  ...FAMILIES.flatMap((family) => [
    { label: `overlay ${family}`, by: web, at: plain, to: on(plain, "eth0")[family] },
    { label: `overlay across nodes ${family}`, by: db, at: far, to: on(far, "eth0")[family] },
    { label: `gateway ${family}`, by: plain, at: m1, to: gatewayOf(plain, family) },
    { label: `gateway of a published task ${family}`, by: web, at: m1, to: gatewayOf(web, family) },
    { label: `gateway of a local network ${family}`, by: local, at: m1, to: gatewayOf(local, family) },
    { label: `from the node ${family}`, by: m1, at: db, to: bridge.db[family] },
  ]),
  ...[web, plain, tool, local].map((by, at) => ({ label: `external ${at}`, by, at: w1, to: lab.address("w1") })),
  { label: "direct network", by: fast, at: far, to: on(far, "eth1").v4 },
  { label: "standalone", by: other, at: tool, to: bridge.tool.v4 },
  { label: "standalone broadcast", by: other, at: tool, to: "255.255.255.255" },
];

/** Paths that are open only without isolation. */
const CROSSING: readonly Path[] = [
  ...FAMILIES.flatMap((family) => [
    { label: `bridge ${family}`, by: plain, at: db, to: bridge.db[family] },
    // A published task routes packets from its bridge address through the gateway.
    { label: `routed ${family}`, by: web, at: db, from: bridge.web[family], to: bridge.db[family] },
    { label: `ingress ${family}`, by: web, at: db, to: on(db, "eth1")[family] },
    { label: `ingress across nodes ${family}`, by: web, at: far, to: on(far, "eth2")[family] },
  ]),
  ...["224.0.0.1", "255.255.255.255"].flatMap((to) => [
    { label: `${to} between tasks`, by: plain, at: db, from: bridge.plain.v4, to },
    { label: `${to} from a task`, by: plain, at: tool, from: bridge.plain.v4, to },
    { label: `${to} to a task`, by: tool, at: db, to },
  ]),
  { label: "ff02::1 between tasks", by: plain, at: db, from: bridge.plain.v6, to: "ff02::1%eth1" },
  { label: "standalone to task", by: tool, at: db, to: bridge.db.v4 },
  { label: "standalone to task, routed", by: other, at: db, to: bridge.db.v4 },
  { label: "task to standalone", by: plain, at: tool, to: bridge.tool.v4 },
  ...[web, plain, tool].flatMap((by, at) => [
    { label: `into a direct network ${at}`, by, at: fast, to: on(fast, "eth0").v4 },
    { label: `into a direct network across nodes ${at}`, by, at: far, to: on(far, "eth1").v4 },
  ]),
];

let round = 0;

/** Returns the labels that arrived. The open paths are used afterwards, so the others have had time to arrive. */
async function arriving(paths: readonly Path[]): Promise<readonly string[]> {
  round += 1;
  const send = ({ by, from, label, to }: Path): Promise<void> =>
    by.send({ label: `${round} ${label}`, to, ...(from === undefined ? {} : { from }) });
  const hasArrived = async ({ at, label }: Path): Promise<boolean> => (await at.labels()).includes(`${round} ${label}`);
  for (const path of paths) await send(path);
  for (const path of OPEN) await until(() => send(path).then(() => hasArrived(path)), path.label);
  const found = await Promise.all(paths.map(hasArrived));
  return paths.filter((_, at) => found[at]).map(({ label }) => label);
}

async function setIsolation(isOn: boolean): Promise<void> {
  const output = await lab.run("swarm", "update", `--network-isolation=${isOn}`);
  assert.match(output, /Running tasks keep their interface names/);
  const expected = isOn ? 0 : CROSSING.length;
  await until(async () => (await arriving(CROSSING)).length === expected, `isolation is ${isOn}`);
}

async function doctor(): Promise<string> {
  return /^.* isolation .*$/m.exec((await lab.tsswarm("m1", ["doctor"])).stdout)?.[0] ?? "";
}

test("a task's networks start at eth0, followed by ingress and the bridge", async () => {
  assert.deepEqual([plain, web, far].map(namesOf), ["eth0,eth1", "eth0,eth1,eth2", "eth0,eth1,eth2,eth3"]);
  const [{ networks } = assert.fail()] = await lab.untilRunning("far", 1);
  assert.deepEqual(
    ["eth0", "eth1", "eth2"].map((name) => on(far, name).v4),
    networks.map(({ addresses }) => addresses[0]?.split("/")[0]),
  );
});

for (const setting of [0, 1])
  test(`a new cluster is isolated except for published ports, with bridge-nf-call-iptables=${setting}`, async () => {
    m1.sh(`for each in /proc/sys/net/bridge/bridge-nf-call-ip*; do [ ! -e $each ] || echo ${setting} > $each; done`);
    assert.deepEqual(await arriving(CROSSING), []);
    const ports = { 8001: "web", 8002: "db", 8003: "db", 8004: "far", 8005: "tool" };
    for (const by of [web, db, plain, other])
      for (const host of [lab.address("m1"), gatewayOf(by, "v4")])
        for (const [port, name] of Object.entries(ports))
          assert.equal(hostnameIn(by.sh(`curl -sS -m 20 --noproxy '*' ${urlOf(host, Number(port))}`)), name);
    for (const by of [web, plain])
      for (const port of [8002, 8003])
        assert.equal(hostnameIn(by.sh(`curl -gsS -m 20 --noproxy '*' ${urlOf(gatewayOf(by, "v6"), port)}`)), "db");
  });

test("a container that claims a task's IP or MAC address does not receive the task's traffic", async () => {
  const { v4, v6 } = bridge.db;
  const mac = /link\/ether (\S+)/.exec(db.sh("ip link show eth2"))?.[1] ?? assert.fail("no MAC address");
  const paths = [v4, v6].map((to) => ({ label: `to ${to}`, by: m1, at: db, to }));
  for (const device of ["eth1", "twin"]) {
    if (device === "twin") plain.sh(`ip link add twin link eth1 address ${mac} up type macvlan`);
    plain.sh(`ip address add ${v4} dev ${device}; ip address add ${v6} dev ${device} nodad
              ip neigh flush dev ${device}; ip route add ${gateway.v4} dev ${device}; ip route add ${gateway.v6} dev ${device}`);
    // Sending makes the container announce itself to the node.
    for (const family of FAMILIES) await plain.send({ label: "claim", from: bridge.db[family], to: gateway[family] });
    for (const path of paths) await m1.send({ ...path, label: `${device} ${path.label}` });
    plain.sh(`ip address del ${v4}/32 dev ${device}; ip address del ${v6}/128 dev ${device}
              ip route flush ${gateway.v4}; ip -6 route flush ${gateway.v6}`);
    await arriving([]);
    for (const { label } of paths) assert.ok((await db.labels()).includes(`${device} ${label}`), `${device} ${label}`);
  }
  plain.sh("ip link del twin");
});

test("a node reaches its own tasks on a direct network", () => {
  assert.equal(hostnameIn(m1.sh(`curl -sS -m 20 --noproxy '*' ${urlOf(on(fast, "eth0").v4, 80)}`)), "fast");
});

test("a build step reaches a standalone container, but not a task", async () => {
  const reach = (address: string): string => `timeout 2 wget -qO- http://${address}/`;
  const input = `FROM ${DEMO}\nRUN ${reach(bridge.tool.v4)} && ! ${reach(bridge.db.v4)}\n`;
  const { code, stderr } = await lab.tsswarm("m1", ["build", "-"], { input });
  assert.equal(code, 0, stderr);
});

test("without the setting every path is open, doctor says so, and new tasks have the bridge as eth0", async () => {
  assert.match(await doctor(), /^ok /);
  await setIsolation(false);
  assert.match(await doctor(), /^without .* "tsswarm swarm update --network-isolation"$/);
  assert.match(await lab.run("info"), /Network Isolation: false/);
  assert.equal(hostnameIn(w1.sh(`curl -sS -m 20 --noproxy '*' ${urlOf(on(fast, "eth0").v4, 80)}`)), "fast");
  assert.equal(namesOf(await task("old", "m1", "--network red -p 8006:80")), "eth0,eth1,ingress0");
});

test("the data path port accepts nothing from containers, or from an interface without a route to the sender", async () => {
  // The counter is after the daemon's rules. Each packet has the ingress network's VXLAN ID.
  const { network } = await lab.control.getNetwork({ ref: "ingress" }, { signal: bound() });
  const header = Buffer.from([8, 0, 0, 0, 0, 0, 0, 0]);
  header.writeUIntBE(network?.vni ?? assert.fail("no ingress network"), 4, 3);
  const isAccepted = async (by: DatagramPeer, datagram: Omit<Datagram, "label">): Promise<boolean> => {
    m1.sh(
      `nft 'table ip probe { chain in { type filter hook input priority 100; udp dport 4789 udp length 16 counter; }; }'`,
    );
    await by.send({ ...datagram, label: header.toString("latin1"), port: 4_789 });
    await arriving([]);
    return !m1.sh("nft list table ip probe; nft delete table ip probe").includes("packets 0");
  };
  const [own, peer] = [lab.address("m1"), lab.address("w1")];
  assert.equal(await isAccepted(w1, { to: own }), true);
  // A host on a second interface of m1 claims to be w1.
  const outsider = await peerIn("new");
  m1.sh(`ip link add public up type veth peer name eth0 netns ${outsider.pid}; ip address add 192.0.2.1/24 dev public
         echo 0 > /proc/sys/net/ipv4/conf/public/rp_filter`);
  outsider.sh(`ip address add 192.0.2.2/24 dev eth0; ip address add ${peer} dev eth0; ip link set eth0 up
               ip route add default via 192.0.2.1`);
  const control = { label: "another port", by: outsider, at: m1, from: peer, to: own };
  await until(async () => (await arriving([control])).length === 1);
  for (const to of [own, "192.0.2.1"]) assert.equal(await isAccepted(outsider, { from: peer, to }), false, to);
  // Containers are masqueraded to w1's address, and the destination is not a data path address.
  w1.sh(`ip route add 192.0.2.1 via ${own}`);
  assert.equal(await isAccepted(w1, { to: "192.0.2.1" }), true);
  assert.equal(await isAccepted(far, { to: "192.0.2.1" }), false);
});

test("the setting covers running tasks, and holds while no manager is reachable", async () => {
  await setIsolation(true);
  const before = peers.map((peer) => (peer === m1 || peer === w1 ? [] : peer.interfaces()));
  await Promise.all([lab.stop("m1"), lab.stop("w1")]);
  assert.deepEqual(await arriving(CROSSING), []);
  w1.sh("nft delete table bridge tsswarm-isolation");
  await lab.start("w1");
  await until(() => Promise.resolve(w1.sh("nft list tables").includes("bridge tsswarm-isolation")));
  await lab.start("m1");
  await containers.reaches("tool", { [`${lab.address("m1")}:8006`]: "old" });
  assert.deepEqual(await arriving(CROSSING), []);
  assert.deepEqual(
    peers.map((peer) => (peer === m1 || peer === w1 ? [] : peer.interfaces())),
    before,
  );
});

test("packets with forged source addresses do not leave a container's network", async () => {
  await setIsolation(false);
  const senders = { web, plain, tool, local };
  const forged = { v4: "198.51.100.7", v6: "2001:db8::7" };
  const paths = Object.entries(senders).flatMap(([name, by]) =>
    (by === tool ? (["v4"] as const) : FAMILIES).flatMap((family): Path[] => {
      const [label, from] = [`${name} ${family}`, forged[family]];
      by.sh(`ip address add ${from} dev lo`);
      const toNode = { label, by, from, at: m1, to: gatewayOf(by, family) };
      return family === "v6" ? [toNode] : [toNode, { label: `${label} out`, by, from, at: w1, to: lab.address("w1") }];
    }),
  );
  const neighbour = on(db, "eth1").v4;
  web.sh(`ip address add ${neighbour} dev lo`);
  plain.sh("echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet");
  m1.sh("echo 1 > /proc/sys/net/ipv4/conf/tsswarm0/accept_local");
  fast.sh(`ip address add ${forged.v4} dev lo`);
  paths.push(
    { label: "another task's ingress address", by: web, from: neighbour, at: w1, to: lab.address("w1") },
    { label: "loopback", by: plain, from: "127.0.0.9", at: m1, to: gateway.v4 },
    { label: "direct", by: fast, from: forged.v4, at: far, to: on(far, "eth1").v4 },
  );
  assert.deepEqual(await arriving(paths), []);
  // Without the rules they all arrive. The daemon would restore them.
  await lab.stop("m1");
  const tables = ["ip tsswarm", "ip6 tsswarm", "ip tsswarm-machine", "ip6 tsswarm-machine"];
  m1.sh(`${tables.map((table) => `nft flush chain ${table} guard`).join("; ")}; nft delete table ip tsswarm-isolation
         nsenter --net=${labNodePaths(lab.lab.name, "m1").runDir}/netns/ingress nft flush chain inet mesh zones`);
  for (const path of paths) await until(async () => (await arriving([path])).length === 1, path.label);
});
