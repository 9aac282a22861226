// The networks of a standalone node, with real packets. m1 acts as its neighbor.

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { filtersQuery } from "../support/servers/api-client.ts";
import { openTestLab } from "./support/test-lab.ts";
import { NetworkContainers, hostnameIn, until } from "./support/network-containers.ts";

const lab = await openTestLab({ name: "mnet", workers: 1 });
lab.entryNode = "w1";
await lab.run("swarm", "leave");
const here = new NetworkContainers(lab, "w1");
const { api } = here;
await new NetworkContainers(lab, "m1").run("outside", { ports: [{ HostPort: "8000" }] });
const OUTSIDE = `${lab.address("m1")}:8000`;
const IDLE = ["sleep", "600"];

afterEach(async () => {
  await here.removeAll();
  await api.ok("POST /networks/prune");
});

async function answerAt(where: string, from = "w1"): Promise<string | undefined> {
  return hostnameIn(await lab.http(from, `http://${where}/`));
}

test("containers resolve each other on their own network and cannot reach other networks", async () => {
  await here.network("front");
  await here.network("back");
  await here.network("vault", { Internal: true });
  await here.network("apart", { Options: { "com.docker.network.bridge.enable_icc": "false" } });
  await here.run("web", { on: { front: { Aliases: ["www"] } } });
  await here.run("app", { on: { vault: {}, front: {} } });
  const others = { db: "vault", other: "back", plain: "bridge", one: "apart", two: "apart" };
  await Promise.all(Object.entries(others).map(([name, network]) => here.run(name, { on: { [network]: {} } })));
  await here.reaches("app", { web: "web", WWW: "web", "web.front": "web", db: "db", [OUTSIDE]: "outside" });
  await here.reaches("one", { [OUTSIDE]: "outside" });
  assert.equal(await answerAt(await here.address("web")), "web");
  const pairs = [
    ["other", "web"],
    ["plain", "web"],
    ["web", "plain"],
    ["web", "db"],
    ["db", "web"],
    ["one", "two"],
  ] as const;
  const calls = pairs.map(async ([from, to]) => here.calls(from, await here.address(to)));
  const answers = await Promise.all([...calls, here.calls("db", OUTSIDE), here.calls("db", "web")]);
  assert.deepEqual(answers.filter(Boolean), []);
  assert.match(await api.refusal("DELETE /networks/back"), /^403 .*back has active endpoints \(name:"other"/);
  await here.run("linked", { host: { Links: ["plain:friend"] } });
  await here.reaches("linked", { friend: "plain" });
});

test("the CLI creates a network with custom IPv4 and IPv6 addresses", async () => {
  const flags = "--subnet 10.55.0.0/24 --gateway 10.55.0.254 --ip-range 10.55.0.8/31 --aux-address nas=10.55.0.8";
  await lab.run("network", "create", ...`${flags} --ipv6 --subnet fd55::/64 --label a=b own`.split(" "));
  assert.equal(await lab.run("network", "ls", "--format", "{{.Name}} {{.Labels}}"), "bridge \nhost \nnone \nown a=b\n");
  await here.run("any", { on: { own: {} }, ports: [{ HostPort: "8080" }] });
  const fixed = { IPAMConfig: { IPv4Address: "10.55.0.77", IPv6Address: "fd55::77" }, MacAddress: "02:00:00:00:00:77" };
  await here.run("fixed", { on: { own: fixed } });
  await here.reaches("fixed", { "10.55.0.9": "any", "10.55.0.254:8080": "any", "[fd55::1]:8080": "any" });
  await here.reaches("any", { "10.55.0.77": "fixed", "[fd55::77]": "fixed" });
  assert.equal(await here.sh("fixed", "cat /sys/class/net/eth0/address"), fixed.MacAddress);
  await assert.rejects(here.run("same", { on: { own: fixed } }), /Address already in use: container fixed/);
  await assert.rejects(here.run("more", { on: { own: {} } }), /no available IPv4 addresses/);
  await assert.rejects(here.run("lost", { on: { nowhere: {} } }), /400 .*network nowhere not found/);
  const uplink = { Config: [{ Subnet: lab.address("w1").replace(/\d+$/, "0/25") }] };
  assert.match(await api.refusal("POST /networks/create", { Name: "lan", IPAM: uplink }), /^403 .*Pool overlaps/);
  assert.match(await api.refusal("POST /networks/create", { Name: "own" }), /^409 /);
  assert.match(await api.refusal("POST /networks/create", { Name: "far", Driver: "overlay" }), /^503 /);
  assert.deepEqual(await api.ok(`GET /networks?${filtersQuery({ dangling: ["1"] })}`), []);
});

test("a network reads back as it was sent and can be created again from that, and the CLI adds the gateway", async () => {
  await here.network("own", { EnableIPv6: true, IPAM: { Config: [{ Subnet: "10.55.0.0/24" }] } });
  const network = await api.ok<{ IPAM: { Config: object[] } }>("GET /networks/own");
  assert.deepEqual(network.IPAM.Config[0], { Subnet: "10.55.0.0/24" });
  assert.equal(await lab.run("network", "inspect", "-f", "{{(index .IPAM.Config 0).Gateway}}", "own"), "10.55.0.1\n");
  await api.ok("DELETE /networks/own");
  await api.ok("POST /networks/create", network);
});

test("ports answer on the addresses they were published on, and are released afterwards", async () => {
  await here.network("app");
  const ports = [{ HostPort: "8080" }, { HostPort: "8081", HostIp: "127.0.0.1" }, { HostPort: "8080-8090" }, {}];
  await here.run("web", { on: { app: {} }, ports });
  await here.run("plain", { ports: [{ HostPort: "8081", HostIp: lab.address("w1") }] });
  const bound = (await here.settings("web")).Ports["80/tcp"]?.filter(({ HostIp }) => HostIp === "0.0.0.0") ?? [];
  assert.match(bound.map(({ HostPort }) => HostPort).join(), /^8080,8082,3\d{4}$/);
  const gateway = (
    await lab.run("network", "inspect", "-f", "{{range .IPAM.Config}}{{.Gateway}}{{end}}", "bridge")
  ).trim();
  for (const where of ["127.0.0.1:8080", "[::1]:8080", "127.0.0.1:8081", `${gateway}:${bound[2]?.HostPort ?? ""}`])
    assert.equal(await answerAt(where), "web", where);
  assert.equal(await answerAt(`${gateway}:8081`), undefined);
  assert.equal(await answerAt(`${lab.address("w1")}:8081`, "m1"), "plain");
  assert.ok((await lab.http("m1", `http://${lab.address("w1")}:8080/`))?.includes(`${lab.address("m1")}:`));
  for (const name of ["web", "plain"]) await here.reaches(name, { [`${gateway}:8080`]: "web" });
  const late = here.run("late", { ports: [{ HostPort: "8079" }, { HostPort: "8080" }] });
  await assert.rejects(late, /Bind for 0.0.0.0:8080 failed: port is already allocated/);
  await api.ok("POST /containers/web/kill");
  await api.ok("POST /containers/late/start");
  await until(async () => (await answerAt("127.0.0.1:8080")) === "late");
});

test("steady UDP senders follow a container through restarts, on the default bridge and on a user-defined one", async () => {
  await here.network("app", { EnableIPv6: true, IPAM: { Config: [{ Subnet: "fd56::/64" }] } });
  const script = `for (const [at, host] of process.argv.slice(1).entries()) {
    const socket = dgram.createSocket(host.includes(":") ? "udp6" : "udp4");
    socket.bind(5001 + at, () => socket.send("x", 6001, host, () => socket.close()));
  }`;
  const sendFrom = (node: string, ...hosts: string[]): Promise<unknown> =>
    lab.on(node, [process.execPath, "-e", script, ...hosts]);
  const send = (): Promise<unknown> =>
    Promise.all([sendFrom("m1", lab.address("w1")), sendFrom("w1", lab.address("w1"), "127.0.0.1", "::1")]);
  // Each start has a new network namespace, whose kernel counts the datagrams for a port without a listener.
  const allArrive = async (): Promise<void> => {
    await send();
    await until(async () => /^Udp: 0 4 /m.test(await here.sh("sink", "cat /proc/net/snmp")));
  };
  for (const network of ["bridge", "app"]) {
    await send();
    const host = { PortBindings: { "7/udp": [{ HostPort: "6001" }] } };
    await here.run("sink", { command: IDLE, on: { [network]: {} }, host });
    await allArrive();
    await api.ok("POST /containers/sink/restart?t=0");
    await allArrive();
    await api.ok("POST /containers/sink/stop?t=0");
    await send();
    await api.ok("POST /containers/sink/start");
    await allArrive();
    await lab.kill("w1");
    await lab.start("w1");
    await api.ok("POST /containers/sink/restart?t=0");
    await allArrive();
    await here.removeAll();
  }
});

test("a UDP client that keeps its socket reaches the port's current owner", async () => {
  const script = `const socket = dgram.createSocket("udp4"); socket.bind(5000, () => socket.send("x", 6000, "127.0.0.1", () => socket.close()))`;
  const send = (): Promise<unknown> => lab.on("w1", [process.execPath, "-e", script]);
  await send();
  for (const name of ["first", "second"]) {
    await here.run(name, { command: IDLE, host: { PortBindings: { "7/udp": [{ HostPort: "6000" }] } } });
    await send();
    // The kernel counts datagrams for ports without a listener.
    await until(async () => /^Udp: 0 1 /m.test(await here.sh(name, "cat /proc/net/snmp")));
    await here.removeAll();
  }
});

test("a running container is connected, renamed and disconnected, and its port and default route follow", async () => {
  await here.network("app");
  await here.run("db", { on: { app: {} } });
  await here.run("web", { ports: [{ HostPort: "8080" }] });
  const taken = { Container: "web", EndpointConfig: { IPAMConfig: { IPv4Address: await here.address("db") } } };
  assert.match(await api.refusal("POST /networks/app/connect", taken), /Address already in use/);
  await lab.run("network", "connect", "--alias", "www", "app", "web");
  await lab.run("network", "disconnect", "bridge", "web");
  await api.ok("POST /containers/db/rename?name=store");
  await here.reaches("web", { store: "db", www: "web", [OUTSIDE]: "outside" });
  assert.deepEqual([await answerAt("127.0.0.1:8080"), await answerAt("[::1]:8080")], ["web", "web"]);
  await here.run("beside", { command: IDLE, host: { NetworkMode: "container:web" } });
  await here.reaches("beside", { "127.0.0.1": "web", store: "db" });
  await api.ok("POST /networks/app/disconnect", { Container: "web" });
  assert.doesNotMatch(await here.sh("web", "ls /sys/class/net"), /eth/);
  assert.equal(await answerAt("127.0.0.1:8080"), undefined);
  assert.match(await api.refusal("POST /networks/host/connect", { Container: "web" }), /host network/);
});

test("restores networks after a daemon crash, and after their bridge and rules are deleted", async () => {
  await here.network("app", { Options: { "com.docker.network.bridge.name": "br-app" } });
  await here.run("web", { on: { app: {} }, ports: [{ HostPort: "8080" }] });
  await lab.kill("w1");
  assert.equal(await answerAt("127.0.0.1:8080"), "web");
  assert.equal((await lab.on("w1", ["sh", "-c", "ip link del br-app && nft flush ruleset"])).code, 0);
  await lab.start("w1");
  await here.run("db", { on: { app: {} } });
  await here.reaches("web", { db: "db", [OUTSIDE]: "outside" });
  await assert.rejects(here.run("late", { ports: [{ HostPort: "8080" }] }), /already allocated/);
  await lab.on("w1", ["nft", "flush", "ruleset"]);
  await until(async () => (await answerAt("127.0.0.1:8080")) === "web");
  await lab.powerOff("w1");
  await lab.start("w1");
  for (const name of ["db", "web"]) await api.ok(`POST /containers/${name}/start`);
  await here.reaches("db", { web: "web" });
});
