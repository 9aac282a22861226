// Encrypted networks between two hosts, as seen on the link between them. The tests build on each other in order.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { eventually } from "../../cluster/support/timeouts.ts";
import { CLOSED_PORT, Connection, type Container, type Host, type Hosts } from "./encryption-hosts.ts";
import { arrivals, capture, datagrams, vxlanPacket, within } from "./encryption-hosts.ts";

const DEMO = "tsswarm/demo:1";
const PUBLISHED = 8_080;
const DATA_PATH_PORT = 4_789;
const SLOWLY = { stepMs: 300 };
const PATHS = ["secret", "plain", "ingress"] as const;
type Path = (typeof PATHS)[number];
type Network = Exclude<Path, "ingress">;

/** Registers the tests. The network "secret" has the option `encrypted`, and "plain" does not. */
export function encryptionScenario(hosts: Hosts): void {
  const { manager, worker } = hosts;
  const both = [manager, worker];
  /** A client on the manager and a server on the worker, each on both networks. */
  let client: Record<Path, Container>;
  let server: Record<Path, Container>;

  const inTunnel = (host: Host, script: string): Promise<string> =>
    host.sh(`nsenter --net=${host.runDir}/netns/tunnel ${script}`);
  const until = (what: string, isDone: () => Promise<boolean>): Promise<unknown> =>
    eventually(
      async () => (await isDone().catch(() => false)) || undefined,
      () => what,
      SLOWLY,
    );
  const tasks = (): Promise<string> => manager.sh("tsswarm service ps -q client server | sort");
  const keysOf = (): Promise<string[]> =>
    Promise.all(both.map((host) => host.sh(`sha256sum < ${host.runDir}/tunnel/key`)));

  async function start(name: string, host: Host, port: number): Promise<Record<Path, Container>> {
    const place = `--constraint node.hostname==${host.hostname} --network secret --network plain`;
    await manager.sh(`tsswarm service create -q --name ${name} ${place} -p ${port}:80 ${DEMO}`);
    const inspect = `tsswarm inspect -f '{{.State.Pid}}' $(tsswarm ps -q -f label=com.docker.swarm.service.name=${name})`;
    const pid = Number(await host.sh(inspect));
    const on = async (subnet: string): Promise<Container> => {
      const list = await host.sh(`nsenter -t ${pid} -n ip -o -4 addr show to ${subnet}`);
      return { host, pid, address: /inet ([\d.]+)/.exec(list)?.[1] ?? assert.fail(list) };
    };
    const ingress = await manager.sh("tsswarm network inspect -f '{{(index .IPAM.Config 0).Subnet}}' ingress");
    return { secret: await on("10.71.0.0/24"), plain: await on("10.72.0.0/24"), ingress: await on(ingress.trim()) };
  }

  /** The published port's client is the manager's host, so that only the mesh crosses the link. */
  function request(path: Path): Promise<string> {
    const curl = (to: string): string =>
      `curl -sf --noproxy "*" --max-time 5 "http://${to}/bytes?n=20000&marker-${path}"`;
    return path === "ingress"
      ? manager.sh(curl(`${manager.address}:${PUBLISHED}`))
      : within(client[path], curl(server[path].address));
  }

  /** The host sends to the server's ingress address as a router does, which works without the firewall's rules. */
  function send(path: Path): Promise<string> {
    const script = datagrams(`marker-${path}`, { address: server[path].address, port: CLOSED_PORT });
    return path === "ingress" ? manager.sh(script) : within(client[path], script);
  }

  /** Returns the paths whose payload could be read on the link. */
  async function readable(use: (path: Path) => Promise<unknown>): Promise<readonly Path[]> {
    const packets = await capture(hosts, () => Promise.all(PATHS.map(use)));
    return PATHS.filter((path) => packets.includes(`marker-${path}`));
  }

  const untilConnected = (): Promise<unknown> =>
    until("all networks work", () => Promise.all(PATHS.map(request)).then(() => true));

  function untilMtu(bytes: number): Promise<unknown> {
    const has = async ({ host, pid, address }: Container): Promise<boolean> => {
      const device = `$(nsenter -t ${pid} -n ip -o addr show to ${address} | cut -d" " -f2)`;
      const links = await host.sh(`nsenter -t ${pid} -n ip -o link show ${device}
        nsenter --net=${host.runDir}/netns/ingress ip -o link show vx0`);
      return links.split(`mtu ${bytes} `).length === 3;
    };
    return until(`the MTU is ${bytes}`, async () => (await has(client.plain)) && has(server.plain));
  }

  /** Fails if a connection breaks or a task restarts during `change`. */
  async function underTraffic(t: TestContext, change: () => Promise<unknown>): Promise<void> {
    const before = await tasks();
    const prefix = `nsenter -t ${client.plain.pid} -n`;
    const service = await manager.sh("tsswarm service inspect -f '{{json .Endpoint.VirtualIPs}}' server");
    const virtual = /10\.72\.0\.\d+/.exec(service)?.[0] ?? assert.fail(service);
    const targets = [server.secret.address, server.plain.address, virtual].map((to) => ({ prefix, to }));
    const connections: Connection[] = [];
    try {
      for (const target of [...targets, { to: `${manager.address}:${PUBLISHED}` }])
        connections.push(await Connection.open(manager, target));
      await change();
      const seconds = await Promise.all(connections.map((each) => each.check()));
      t.diagnostic(`slowest request in seconds, for secret, plain, virtual IP and ingress: ${seconds.join(", ")}`);
    } finally {
      for (const each of connections) await each.close();
    }
    assert.equal(await tasks(), before);
  }

  /** Returns whether an unencrypted VXLAN packet reaches the server. */
  async function acceptsClearVxlan(network: Network, sender: "host" | "container" = "host"): Promise<boolean> {
    const id = (await manager.sh(`tsswarm network inspect -f '{{.Id}}' ${network}`)).trim();
    const device = await worker.sh(`nsenter --net=${worker.runDir}/netns/overlay-${id} ip -d link show vx0`);
    const vni = Number(/vxlan id (\d+)/.exec(device)?.[1] ?? assert.fail(device));
    const packet = vxlanPacket(vni, { from: client[network].address, to: server[network].address });
    const before = await arrivals(server[network]);
    const script = (to: string): string =>
      `echo ${packet.toString("base64")} | base64 -d > /dev/udp/${to}/${DATA_PATH_PORT}`;
    if (sender === "host") await manager.sh(script(worker.address));
    else {
      const tunnelAddress =
        /inet ([\d.]+)/.exec(await inTunnel(worker, "ip -o -4 addr show wg0"))?.[1] ?? assert.fail();
      for (const from of [client.plain, server.plain]) await within(from, script(tunnelAddress));
    }
    // This takes the same link later.
    await request("plain");
    return (await arrivals(server[network])) > before;
  }

  test("a cluster without encrypted networks has no tunnel", async () => {
    for (const host of both) await host.sh(`cd ${host.runDir} && test ! -e netns/tunnel && test ! -e wireguard-go`);
  });

  test("an encrypted network's payload cannot be read on the link, unlike that of the others", async () => {
    await manager.sh(`tsswarm network create --opt encrypted --subnet 10.71.0.0/24 secret &&
      tsswarm network create --subnet 10.72.0.0/24 plain`);
    [client, server] = await Promise.all([start("client", manager, PUBLISHED + 1), start("server", worker, PUBLISHED)]);
    await untilConnected();
    assert.deepEqual(await readable(request), ["plain", "ingress"]);
    assert.deepEqual(await readable(send), ["plain", "ingress"]);
    const kind = hosts.implementation === "kernel" ? "wireguard" : "tun";
    for (const host of both) {
      assert.match(await inTunnel(host, `ip -o link show type ${kind}`), / wg0: .* mtu 1440 /);
      assert.equal((await inTunnel(host, "ip -o link show up")).trim().split("\n").length, 2);
    }
  });

  test("an encrypted network does not accept unencrypted VXLAN, from a node or a container", async () => {
    assert.equal(await acceptsClearVxlan("plain"), true);
    assert.equal(await acceptsClearVxlan("secret"), false);
    assert.equal(await acceptsClearVxlan("secret", "container"), false);
  });

  test("connections survive turning encryption on for the whole data path", async (t) => {
    await underTraffic(t, async () => {
      await manager.sh("tsswarm swarm update --encrypt-data-path");
      await untilMtu(1_390);
    });
    assert.deepEqual(await readable(request), []);
    assert.equal(await acceptsClearVxlan("plain"), false);
    assert.equal(await acceptsClearVxlan("plain", "container"), false);
    await manager.sh("tsswarm network doctor");
  });

  test("connections survive a key rotation", async (t) => {
    const before = await keysOf();
    await underTraffic(t, async () => {
      await manager.sh("tsswarm swarm tunnel-key --rotate");
      await until("both keys are new", async () => (await keysOf()).every((key) => !before.includes(key)));
    });
  });

  test("nothing can be read without the daemons, the tunnel or the firewall, and a new daemon repairs it all", async () => {
    const keys = await keysOf();
    for (const host of both) await host.killDaemon();
    assert.deepEqual(await readable(request), []);
    const before = await arrivals(server.secret);
    await inTunnel(manager, "ip link set wg0 down");
    assert.deepEqual(await readable(send), []);
    if (hosts.implementation === "kernel") await inTunnel(manager, "ip link del wg0");
    else await manager.sh(`kill -9 $(cat /proc/$(cat ${manager.runDir}/wireguard-go/supervisor.pid)/task/*/children)`);
    assert.deepEqual(await readable(send), []);
    for (const host of both) await host.sh("nft flush ruleset");
    assert.deepEqual(await readable(send), []);
    assert.equal(await arrivals(server.secret), before);
    const device = await inTunnel(worker, "ip -o link show wg0");
    for (const host of both) await host.startDaemon();
    await untilConnected();
    assert.deepEqual(await readable(request), []);
    assert.equal(await inTunnel(worker, "ip -o link show wg0"), device);
    assert.deepEqual(await keysOf(), keys);
  });

  test("connections survive turning it off again, and the option keeps its network encrypted", async (t) => {
    await underTraffic(t, async () => {
      await manager.sh("tsswarm swarm update --encrypt-data-path=false");
      await untilMtu(1_450);
    });
    assert.deepEqual(await readable(request), ["plain", "ingress"]);
  });

  test("a removed node is cut off, although it still has its key", async () => {
    const arrives = async (): Promise<boolean> => {
      const before = await arrivals(client.secret);
      await within(server.secret, datagrams("hello", { address: client.secret.address, port: CLOSED_PORT }));
      await worker.sh("sleep 1");
      return (await arrivals(client.secret)) > before;
    };
    await worker.killDaemon();
    await until("the worker's datagrams arrive", arrives);
    await manager.sh(`tsswarm node rm --force ${worker.hostname}`);
    await until("the worker's datagrams are dropped", async () => !(await arrives()));
    assert.match(await inTunnel(worker, "ip -o link show up"), / wg0: /);
  });

  test("leaving the cluster removes the tunnel and its key", async () => {
    await manager.sh("tsswarm swarm leave --force");
    await manager.sh(
      `cd ${manager.runDir} && test ! -e netns/tunnel && test ! -e wireguard-go && test ! -e tunnel/key`,
    );
  });
}
