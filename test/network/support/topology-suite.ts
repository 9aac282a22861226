// The tests that every lab topology must pass: joining, overlay traffic, names, the routing mesh, image transfer and a
// rolling update.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { switchNamespace } from "../../../deploy/lab/lab.ts";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { DEMO, NetworkProbes, answering, curl, urlOf } from "../../cluster/support/network-probes.ts";
import { type Ran, runProgram } from "../../cluster/support/program.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { Traffic, untilUpdated } from "../../cluster/support/traffic.ts";

/** A client on the internet, to which nodes have only their default route. */
const CLIENT = "198.51.100.7";
const FILE = randomBytes(1_000_000);

export interface TopologyTraits {
  /** The address at which the internet reaches a node. Defaults to the one that other nodes use. */
  readonly publicAddress?: (node: string) => string;
  /** The error of a task on a direct network. Absent if such networks work. */
  readonly directError?: RegExp;
}

export function onRouter(lab: TestLab, words: readonly string[]): Promise<Ran> {
  return runProgram(["nsenter", `--net=/run/netns/${switchNamespace(lab.lab.name)}`, "--", ...words]);
}

/** Registers the tests, which build on each other. They leave the network `app` and its services running. */
export function topologySuite(lab: TestLab, traits: TopologyTraits = {}): void {
  const nodes = lab.lab.nodes.map(({ name }) => name);
  const { publicAddress = (node: string): string => lab.address(node), directError } = traits;
  const onEach = [`--replicas=${nodes.length}`, "--replicas-max-per-node=1", "--stop-grace-period=1s"];
  const downloads = (urls: readonly string[], ...flags: readonly string[]): readonly string[] => [
    ...["sh", "-c", 'for url; do curl -gsS --max-time 20 $0 "$url/data" | sha256sum; done', flags.join(" ") || "-s"],
    ...urls.map((url) => url.replace(/\/$/, "")),
  ];
  const checksums = (count: number): string => `${createHash("sha256").update(FILE).digest("hex")}  -\n`.repeat(count);
  let probes: NetworkProbes;
  /** Sends no packet, so that the first request over the network still has to succeed. */
  const untilListening = async (service: string) => {
    const tasks = await lab.untilRunning(service, nodes.length);
    for (const { status } of tasks) {
      const sockets = ["nsenter", "--net", `--target=${status.container?.pid}`, "ss", "-Hltn", "sport = 80"];
      await eventually(async () => (await runProgram(sockets)).stdout || undefined);
    }
    return tasks;
  };

  test("every node has joined and is known by the address that other nodes can reach", async () => {
    const listed = await lab.run("node", "ls", "--format", "{{.Hostname}} {{.Status}} {{.Address}}");
    assert.equal(listed, nodes.map((node) => `${node} Ready ${lab.address(node)}\n`).join(""));
  });

  test("names, virtual IPs and published ports reach the tasks on every node", async () => {
    probes = await NetworkProbes.open(lab, "app");
    await lab.create("web", `--replicas=${nodes.length}`, "--network=app", "--publish=8080:80", DEMO);
    const tasks = await untilListening("web");
    assert.equal(new Set(tasks.map(({ nodeId }) => nodeId)).size, nodes.length);
    assert.deepEqual(await probes.differences([{ service: "web", port: 8080 }]), []);
  });

  test("a client on the internet reaches every task through every node, and keeps its address", async () => {
    assert.equal((await onRouter(lab, ["ip", "addr", "add", CLIENT, "dev", "lo"])).code, 0);
    const { tasks } = await probes.truth("web");
    for (const node of nodes) {
      const ran = await onRouter(lab, [...curl(urlOf(publicAddress(node), 8080), tasks.length), "--interface", CLIENT]);
      assert.deepEqual(answering(ran), tasks, `through ${node}: ${ran.stderr}`);
      assert.equal(ran.stdout.split(`client: ${CLIENT}`).length - 1, tasks.length, ran.stdout);
    }
  });

  test("an image that only one node has runs on all", async () => {
    const program = { path: "busybox", mode: 0o755, data: readFileSync("/bin/busybox") };
    const directories = ["dev", "etc", "proc", "sys"].map((path) => ({ path, type: "5" }));
    await writeFile(`${lab.scratch}/files.tar`, writeTar([...directories, program, { path: "data", data: FILE }]));
    await lab.run("image", "import", `${lab.scratch}/files.tar`, "files:1");
    await lab.create("files", ...onEach, "--network=app", "--publish=8081:80", "files:1", "/busybox", "httpd", "-f");
    await untilListening("files");
  });

  test("large transfers arrive intact between all nodes, over the overlay and the routing mesh", async () => {
    const urls = (await probes.truth("files")).addresses.map((address) => urlOf(address));
    assert.equal(urls.length, nodes.length * 2, "each task has an IPv4 and an IPv6 address");
    for (const node of nodes) {
      const inside = await probes.within(node, [], downloads(urls));
      assert.equal(inside.stdout, checksums(urls.length), `from ${node}: ${inside.stderr}`);
      const published = nodes.map(() => urlOf(publicAddress(node), 8081));
      const outside = await onRouter(lab, downloads(published, "--interface", CLIENT));
      assert.equal(outside.stdout, checksums(nodes.length), `through ${node}: ${outside.stderr}`);
    }
  });

  test("a rolling update loses no request", async (t) => {
    const clients = [
      Traffic.fromNode(lab, { node: "w1", url: urlOf(publicAddress("m1"), 8080) }),
      Traffic.fromContainer(probes.pid("w1"), "http://web:80/"),
    ];
    t.after(() => clients.forEach((client) => client.stop()));
    for (const client of clients) assert.deepEqual(await client.check(), ["1"]);
    const health = [
      "--health-cmd=wget -qO- http://127.0.0.1/health",
      "--health-interval=200ms",
      "--health-retries=100",
    ];
    await lab.run("service", "update", "-d", "--image=tsswarm/demo:2", "--update-monitor=100ms", ...health, "web");
    await untilUpdated(lab, "web");
    for (const client of clients) assert.deepEqual(await client.check(), ["2"]);
  });

  test(`a direct network ${directError === undefined ? "works" : "is rejected with the reason"}`, async () => {
    await lab.run("network", "create", "--opt", "tsswarm.datapath=direct", "fast");
    await lab.create("fast", ...onEach, "--network=fast", "--restart-condition=none", DEMO);
    if (directError === undefined) {
      const tasks = await lab.untilRunning("fast", nodes.length);
      const addresses = tasks.flatMap(({ networks }) => networks.flatMap((each) => each.addresses));
      const from = ["nsenter", "-t", `${tasks[0]?.status.container?.pid ?? 0}`, "-n"];
      for (const address of addresses) {
        const ran = await runProgram([...from, ...curl(urlOf(address.replace(/\/\d+$/, "")), 1)]);
        assert.equal(answering(ran).length, 1, `${address}: ${ran.stderr}`);
      }
      assert.equal(addresses.length, nodes.length);
    } else {
      const error = await lab.until(
        (view) => view.tasks("fast").find(({ status }) => status.error !== "")?.status.error,
      );
      assert.match(error, directError);
    }
    await lab.remove("fast");
  });

  test("the network doctor finds no problem, and no node is degraded", async () => {
    assert.match(await lab.run("network", "doctor"), /^No problems found: 3 nodes of 3, 6 paths/m);
    const listed = await lab.tsswarm("m1", ["node", "ls", "--format", "{{.Status}}"]);
    assert.deepEqual([listed.stdout, listed.stderr], ["Ready\n".repeat(nodes.length), ""]);
  });

  test("the lab can cut a node off and reconnect it", async () => {
    const reaches = async (waitS: string): Promise<boolean> =>
      (await lab.on("m1", ["busybox", "ping", "-c", "1", "-W", waitS, publicAddress("w1")])).code === 0;
    await lab.cut("w1", "both");
    assert.equal(await reaches("1"), false);
    await lab.heal("w1");
    assert.equal(await reaches("10"), true);
  });
}
