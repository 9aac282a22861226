// Tests with real packets that containers and outside hosts reach a routed task only through a router, and which client
// address its allow-list sees. Each test builds on the previous one.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { daemonPid } from "../../deploy/lab/process.ts";
import { type Datagram, DatagramPeer } from "../cluster/support/datagram-peer.ts";
import { NetworkContainers, until } from "../cluster/support/network-containers.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

type Path = Datagram & { readonly by: DatagramPeer; readonly at: DatagramPeer };

const OUTSIDE = "192.0.2.2";
const lab = await openTestLab({ name: "hisol", workers: 1 });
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

async function task(name: string, node: string, ...flags: readonly string[]): Promise<DatagramPeer> {
  await lab.create(name, "--constraint", `node.hostname==${node}`, ...flags, DEMO);
  return peerIn((await lab.untilRunning(name, 1))[0]?.status.container?.pid);
}

async function standalone(name: string, network: string): Promise<DatagramPeer> {
  await containers.run(name, { on: { [network]: {} } });
  return peerIn((await containers.api.ok<{ State: { Pid: number } }>(`GET /containers/${name}/json`)).State.Pid);
}

/** A routed or published task has its ingress address first, and its bridge address second. */
function addressOf(peer: DatagramPeer, position = 0): string {
  return peer.interfaces()[position]?.v4 ?? assert.fail("no such interface");
}

await containers.network("own");
await lab.run("network", "create", "blue");
const [shop, far, blog, published, plain, tool, local, m1, w1, outsider] = await Promise.all([
  task("shop", "m1", "--route", "shop.test:80"),
  task("far", "w1", "--route", "far.test:80"),
  task("blog", "m1", "--route", "blog.test:80"),
  task("published", "m1", "--publish", "8001:80"),
  task("plain", "m1", "--network", "blue"),
  standalone("tool", "bridge"),
  standalone("local", "own"),
  peerIn(daemonPid(lab.lab, "m1")),
  peerIn(daemonPid(lab.lab, "w1")),
  peerIn("new"),
]);
m1.sh(`ip link add public up type veth peer name eth0 netns ${outsider.pid}; ip address add 192.0.2.1/24 dev public`);
outsider.sh(`ip address add ${OUTSIDE}/24 dev eth0; ip link set eth0 up; ip route add default via 192.0.2.1`);

const CLIENTS = { blog, published, plain, tool, local, outsider };

function toIngress(senders: Readonly<Record<string, DatagramPeer>>, family: "v4" | "v6" = "v4"): readonly Path[] {
  return Object.entries(senders).flatMap(([from, by]) =>
    Object.entries({ shop, far }).map(([name, at]) => ({
      label: `${from} to ${name} ${family}`,
      by,
      at,
      to: at.interfaces()[0]?.[family] ?? "",
    })),
  );
}

const OPEN: readonly Path[] = [
  ...toIngress({ m1, w1 }),
  ...Object.entries(CLIENTS).map(([name, by]) => ({ label: `${name} to m1`, by, at: m1, to: lab.address("m1") })),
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

/** Returns the HTTP status, or "000" without a response. */
function statusOf(by: DatagramPeer, { address, host }: Readonly<Record<"address" | "host", string>>): string {
  return by.sh(
    `curl -s -m 5 --noproxy '*' -o /dev/null -w '%{http_code}' -H 'Host: ${host}' http://${address}/ || true`,
  );
}

test("only nodes reach a routed task's addresses", async () => {
  const toBridge = Object.entries(CLIENTS).map(([name, by]) => ({
    label: `${name} to the bridge`,
    by,
    at: shop,
    to: addressOf(shop, 1),
  }));
  const fromBridge = toIngress({ "blog's bridge": blog }).map((path) => ({ ...path, from: addressOf(blog, 1) }));
  assert.deepEqual(
    await arriving([...toIngress(CLIENTS), ...toIngress({ blog, published, plain }, "v6"), ...toBridge, ...fromBridge]),
    [],
  );
});

test("a task cannot pass for a router by using its address", async () => {
  const from = "169.254.7.1";
  blog.sh(`ip address add ${from} dev lo`);
  const paths = toIngress({ blog }).map((path) => ({ ...path, from }));
  for (const { by, ...path } of paths) await by.send({ label: "forged", to: path.to, from });
  blog.sh(`ip address del ${from}/32 dev lo`);
  await arriving([]);
  for (const { at } of paths) assert.ok(!(await at.labels()).includes("forged"));
});

test("every client can call a route at a node's address, including the route's own task", async () => {
  for (const [name, by] of Object.entries({ ...CLIENTS, shop }))
    for (const node of by === outsider ? ["m1"] : ["m1", "w1"])
      for (const host of ["shop.test", "far.test"])
        await until(
          () => Promise.resolve(statusOf(by, { address: lab.address(node), host }) === "200"),
          `${name} calls ${host} on ${node}`,
        );
});

test("an allow-list sees a container's own address on its node, and the node's address on other nodes", async () => {
  const allowed = {
    "task.test": addressOf(blog),
    "tool.test": addressOf(tool),
    "node.test": lab.address("m1"),
    "outside.test": OUTSIDE,
  };
  const flags = Object.entries(allowed).flatMap(([host, address]) => ["--route", `${host}:80,allow=${address}/32`]);
  await lab.run("service", "create", "--name", "admin", ...flags, DEMO);
  const admitted = (by: DatagramPeer, node: string): readonly string[] =>
    Object.keys(allowed).filter((host) => {
      const status = statusOf(by, { address: lab.address(node), host });
      assert.match(status, /^(200|403)$/);
      return status === "200";
    });
  assert.deepEqual(
    [blog, tool, outsider].map((by) => admitted(by, "m1")),
    [["task.test"], ["tool.test"], ["outside.test"]],
  );
  assert.deepEqual(
    [blog, tool].map((by) => admitted(by, "w1")),
    [["node.test"], ["node.test"]],
  );
});

test("without isolation, tasks on ingress reach each other, and an allow-list gets a warning", async () => {
  await lab.run("swarm", "update", "--network-isolation=false");
  const onIngress = [...toIngress({ blog, published }), ...toIngress({ blog, published }, "v6")];
  await until(async () => (await arriving(onIngress)).length === onIngress.length);
  assert.deepEqual(await arriving(toIngress({ plain, tool, local, outsider })), []);
  const { stderr } = await lab.tsswarm("m1", ["service", "update", "--detach", "--label-add", "a=b", "admin"]);
  assert.match(stderr, /other containers can bypass the allow-list of route task.test/);
});

test("without the node's forwarding rules, the other paths would be open", async () => {
  // The daemon would restore the rules.
  await lab.stop("m1");
  m1.sh("nft flush chain inet tsm forward");
  for (const path of toIngress({ plain, tool, outsider }).filter(({ at }) => at === shop))
    await until(async () => (await arriving([path])).length === 1, path.label);
});
