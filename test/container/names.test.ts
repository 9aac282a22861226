// The node's DNS server, queried by a resolver in a network namespace that stands in for a container.

import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { decode, encode } from "dns-packet";
import { response } from "../../agent/network/dns/answer.ts";
import { ClusterDns } from "../../agent/network/dns/cluster-dns.ts";
import type { NetworkTable, NetworkSandbox } from "../../agent/network/component.ts";
import { NetworkWorker } from "../../native/index.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { systemRandom } from "../../proto/base/random.ts";
import { EndpointEntry, NetworkEntry, ServiceEntry } from "../../proto/gen/networks.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const live = AbortSignal.timeout(60_000);
const worker = new NetworkWorker();
let container: ChildProcess;
let servers: readonly string[] = [];

const front: NetworkEntry = { ...NetworkEntry.create(), id: "n1", name: "front" };
const web: ServiceEntry = {
  ...ServiceEntry.create(),
  id: "s1",
  name: "web",
  virtualAddresses: [{ networkId: "n1", address: "10.1.0.2/24" }],
};

function tableOf(...taskIds: readonly string[]): NetworkTable {
  const endpoints = taskIds.map((taskId): [string, EndpointEntry] => {
    const addresses = [{ networkId: "n1", address: `10.1.0.1${taskId.slice(1)}/24` }];
    const entry = { ...EndpointEntry.create(), taskId, serviceId: "s1", name: `web.${taskId}`, addresses };
    return [taskId, { ...entry, serving: true }];
  });
  return {
    networks: new Map([["n1", front]]),
    nodes: new Map(),
    services: new Map([["s1", web]]),
    endpoints: new Map(endpoints),
  };
}

const names = new ClusterDns({
  nodeId: "here",
  worker,
  clock: systemClock,
  random: systemRandom,
  logger: silentLogger,
  hostServers: () => Promise.resolve(servers),
});

/** Returns the answer that a program in the container gets, or the error code. */
function resolve(call: string, tries = 1): Promise<unknown> {
  const script = `
    const { Resolver } = require("node:dns/promises");
    const resolver = new Resolver({ timeout: 3000, tries: ${tries} });
    resolver.setServers(["127.0.0.11"]);
    resolver.${call}.catch((error) => error.code).then((answer) => console.log(JSON.stringify(answer)));`;
  return inContainer(script);
}

async function inContainer(script: string): Promise<unknown> {
  const child = spawn("nsenter", ["-t", `${container.pid}`, "-n", process.execPath, "-e", script], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  let text = "";
  child.stdout.on("data", (bytes: Buffer) => (text += bytes.toString()));
  await once(child, "close");
  return JSON.parse(text);
}

/** Counts UDP packets that arrived at a closed port of the container. */
function unheard(): number {
  const words = ["-t", `${container.pid}`, "-n", "cat", "/proc/net/snmp"];
  const [names = "", counts = ""] = execFileSync("nsenter", words, { encoding: "utf8" }).match(/^Udp: .*$/gm) ?? [];
  return Number(counts.split(" ")[names.split(" ").indexOf("NoPorts")]);
}

function wiring(change: Partial<NetworkSandbox> = {}): NetworkSandbox {
  const attachments = [{ network: front, addresses: ["10.1.0.11/24"] }];
  return { containerId: "c1", taskId: "t1", pid: container.pid ?? 0, attachments, dnsServers: [], ...change };
}

async function startContainer(): Promise<ChildProcess> {
  const child = spawn("unshare", ["-n", "sh", "-c", "ip link set lo up; echo up; exec sleep 300"], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await once(child.stdout, "data");
  return child;
}

async function end(child: ChildProcess): Promise<void> {
  child.kill("SIGKILL");
  await once(child, "exit");
}

before(async () => {
  container = await startContainer();
  await names.start(tableOf("t1"));
});

after(async () => {
  await names.stop();
  await end(container);
  await worker.stop();
});

test("a container resolves services, tasks and addresses through the server in its namespace", async () => {
  await names.attach(wiring(), tableOf("t1", "t2"), live);
  assert.deepEqual(await resolve(`resolve4("web")`), ["10.1.0.2"]);
  assert.deepEqual(new Set((await resolve(`resolve4("tasks.web")`)) as string[]), new Set(["10.1.0.11", "10.1.0.12"]));
  assert.deepEqual(await resolve(`reverse("10.1.0.12")`), ["web.t2.front"]);
  assert.equal(await resolve(`resolve6("web")`), "ENODATA");
});

test("a task removed from the table stops resolving at once", async () => {
  await names.apply(tableOf("t1"), {
    networks: new Set(),
    nodes: new Set(),
    services: new Set(),
    endpoints: new Set(["t2"]),
  });
  assert.deepEqual(await resolve(`resolve4("tasks.web")`), ["10.1.0.11"]);
  assert.equal(await resolve(`resolve4("web.t2")`), "ENOTFOUND");
});

test("a container can run its own server on port 53", () => {
  const script = `require("node:dgram").createSocket("udp4").bind(53, "0.0.0.0", () => process.exit(0))`;
  execFileSync("nsenter", ["-t", `${container.pid}`, "-n", process.execPath, "-e", script]);
});

test("forwards other names from the host or to the container's servers, but not from an internal network", async () => {
  const server = createSocket("udp4");
  server.on("message", (bytes, from) => {
    const query = decode(bytes);
    const answers = [{ type: "A", name: query.questions?.[0]?.name ?? "", ttl: 1, data: "192.0.2.7" } as const];
    server.send(encode(response(query, 0, answers)), from.port, from.address);
  });
  server.bind(53, "127.0.0.77");
  await once(server, "listening");
  try {
    servers = ["127.0.0.77"];
    assert.deepEqual(await resolve(`resolve4("elsewhere.example")`), ["192.0.2.7"]);
    const internal = { ...front, internal: true };
    const attachments = [{ network: internal, addresses: ["10.1.0.11/24"] }];
    await names.attach(wiring({ attachments }), tableOf("t1"), live);
    assert.equal(await resolve(`resolve4("third.example")`), "ENOTFOUND");
    assert.deepEqual(await resolve(`resolve4("web")`), ["10.1.0.2"]);
  } finally {
    server.close();
  }
});

test("queries a container's own servers from its namespace, over UDP and TCP, also on an internal network", async () => {
  // This server exists only in the container's namespace. It truncates UDP answers to force a retry over TCP.
  const script = `
    const { decode, encode } = require("dns-packet");
    const answers = [{ type: "A", name: "own.example", ttl: 0, data: "192.0.2.8" }];
    const said = (bytes, flags, list) => encode({ type: "response", id: decode(bytes).id, flags, questions: decode(bytes).questions, answers: list });
    const udp = require("node:dgram").createSocket("udp4");
    udp.on("message", (bytes, from) => udp.send(said(bytes, 0x200, []), from.port, from.address));
    const tcp = require("node:net").createServer((socket) => socket.on("data", (bytes) => {
      const message = said(bytes.subarray(2), 0, answers);
      socket.end(Buffer.concat([Buffer.from([0, message.length]), message]));
    }));
    udp.bind(53, "127.0.0.78", () => tcp.listen(53, "127.0.0.78", () => console.log("up")));`;
  const words = ["-t", `${container.pid}`, "-n", process.execPath, "-e", script];
  const server = spawn("nsenter", words, { stdio: ["ignore", "pipe", "inherit"] });
  await once(server.stdout, "data");
  try {
    const attachments = [{ network: { ...front, internal: true }, addresses: ["10.1.0.11/24"] }];
    await names.attach(wiring({ attachments, dnsServers: ["127.0.0.78"] }), tableOf("t1"), live);
    assert.deepEqual(await resolve(`resolve4("own.example")`), ["192.0.2.8"]);
  } finally {
    await end(server);
  }
});

test("a query sent while the daemon is down is answered by the next daemon", async () => {
  await names.attach(wiring(), tableOf("t1"), live);
  assert.deepEqual(await resolve(`resolve4("web")`), ["10.1.0.2"]);
  await names.stop();
  const before = unheard();
  const asked = resolve(`resolve4("web")`, 2);
  await eventually(() => (unheard() > before ? true : undefined));
  await names.attach(wiring(), tableOf("t1"), live);
  assert.deepEqual(await asked, ["10.1.0.2"]);
});

test("a query that the kernel still redirects to an old port is refused instead of timing out", async () => {
  const fromOnePort = `
    const say = (what) => { console.log(JSON.stringify(what)); process.exit(); };
    const socket = require("node:dgram").createSocket("udp4");
    socket.on("message", () => say("answered")).on("error", (error) => say(error.code));
    socket.bind(20053, () => socket.connect(53, "127.0.0.11", () => socket.send("??")));
    setTimeout(say, 3000, "silence");`;
  assert.equal(await inContainer(fromOnePort), "answered");
  await names.stop();
  // Without the rules the next server picks another port, as the first release does on each start.
  execFileSync("nsenter", ["-t", `${container.pid}`, "-n", "nft", "flush", "table", "ip", "tsswarm-names"]);
  await names.attach(wiring(), tableOf("t1"), live);
  assert.equal(await inContainer(fromOnePort), "ECONNREFUSED");
});

test("repairs and reports a deleted redirect to the server", async () => {
  assert.deepEqual(await names.repair(tableOf("t1")), []);
  execFileSync("nsenter", ["-t", `${container.pid}`, "-n", "nft", "delete", "table", "ip", "tsswarm-names"]);
  assert.deepEqual(await names.repair(tableOf("t1")), ["the DNS redirect rules of task t1"]);
  assert.deepEqual(await resolve(`resolve4("web")`), ["10.1.0.2"]);
});

test("an exited container that is about to be detached needs no repair", async () => {
  const other = await startContainer();
  await names.attach(wiring({ containerId: "c2", taskId: "t2", pid: other.pid ?? 0 }), tableOf("t1", "t2"), live);
  await end(other);
  assert.deepEqual(await names.repair(tableOf("t1", "t2")), []);
  await names.detach("c2");
});
