// Standalone containers on attachable cluster networks, on a manager and on a worker. Each test builds on the previous
// one.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "./support/network-probes.ts";
import { openTestLab } from "./support/test-lab.ts";
import { NetworkContainers, hostnameIn, until } from "./support/network-containers.ts";

const lab = await openTestLab({ name: "attach", workers: 1 });
const [manager, worker] = [new NetworkContainers(lab, "m1"), new NetworkContainers(lab, "w1")];

async function attached(): Promise<string> {
  const names = await lab.run("network", "inspect", "-f", "{{range .Containers}}{{.Name}} {{end}}", "app");
  return names
    .trim()
    .split(" ")
    .filter((name) => !name.startsWith("web."))
    .sort()
    .join();
}

test("a container on a worker and a service find each other by name", async () => {
  await manager.network("app", { Driver: "overlay", Attachable: true, IPAM: { Config: [{ Subnet: "10.60.0.0/24" }] } });
  await manager.network("closed", { Driver: "overlay" });
  await lab.create(
    "web",
    ..."--network app --hostname web -p 8000:80 --constraint node.role==manager".split(" "),
    DEMO,
  );
  const [task] = await lab.untilRunning("web", 1);
  const place = { Aliases: ["helper"], IPAMConfig: { IPv4Address: "10.60.0.50" } };
  await worker.run("tool", { on: { app: place }, ports: [{ HostPort: "8080" }] });
  await worker.reaches("tool", { web: "web", "tasks.web": "web", [`${lab.address("m1")}:8000`]: "web" });
  await manager.reaches(`web.1.${task?.id ?? ""}`, { tool: "tool", helper: "tool", "10.60.0.50": "tool" });
  assert.equal(hostnameIn(await lab.http("m1", `http://${lab.address("w1")}:8080/`)), "tool");
  assert.deepEqual(Object.keys((await worker.settings("tool")).Networks), ["app"]);
  await manager.run("debug", { command: ["sleep", "600"], host: { NetworkMode: `container:web.1.${task?.id ?? ""}` } });
  await manager.reaches("debug", { "127.0.0.1": "web", tool: "tool" });
  await assert.rejects(manager.run("same", { on: { app: place } }), /Address already in use: container tool/);
  await assert.rejects(worker.run("no", { on: { closed: {} } }), /network closed not manually attachable/);
  await assert.rejects(worker.run("raft", { ports: [{ HostPort: "2377" }] }), /port is reserved for the cluster/);
  await manager.removeAll();
});

test("verbose inspect lists a service's ports as strings", async () => {
  assert.partialDeepStrictEqual(await manager.api.ok("GET /networks/ingress?verbose=1"), {
    Services: { web: { Ports: ["Target: 80, Publish: 8000"] } },
  });
});

test("the endpoint that inspect reports can be used for another container", async () => {
  const reported = { ...(await worker.settings("tool")).Networks["app"], IPAMConfig: null, Aliases: null };
  await worker.run("copy", { on: { app: reported } });
  await worker.reaches("copy", { tool: "tool", web: "web" });
  await worker.reaches("tool", { copy: "copy" });
  const again = await worker.api.refusal("POST /networks/app/connect", { Container: "copy" });
  assert.equal(again, "409 copy is already attached to network app");
  await worker.api.ok("DELETE /containers/copy?force=1");
  const custom = { MacAddress: "02:42:ac:11:00:02" };
  await assert.rejects(worker.run("custom", { on: { app: custom } }), /derived from the IP address/);
});

test("a container running on a local network can be connected and disconnected", async () => {
  await worker.network("own");
  await worker.run("db", { on: { own: {} } });
  await worker.run("both", { on: { own: {} } });
  await worker.api.ok("POST /networks/app/connect", { Container: "both" });
  await worker.api.ok("POST /containers/tool/rename?name=kit");
  await worker.reaches("both", { db: "db", web: "web", kit: "tool", [`${lab.address("w1")}:8000`]: "web" });
  await worker.api.ok("POST /networks/app/disconnect", { Container: "both" });
  assert.doesNotMatch(await worker.sh("both", "ip address"), /10\.60\./);
  await until(async () => (await attached()) === "kit");
});

test("attachments survive a restart of both daemons, and one dropped while no manager ran is released", async () => {
  await worker.run("brief", { on: { app: {} } });
  await Promise.all([lab.kill("m1"), lab.kill("w1")]);
  await lab.start("w1");
  await worker.api.ok("DELETE /containers/brief?force=1");
  await lab.start("m1");
  await worker.reaches("kit", { web: "web" });
  await until(async () => (await attached()) === "kit");
});

test("a node that leaves releases its attachments and keeps its local networks", async () => {
  await manager.api.ok("DELETE /services/web");
  assert.match(await manager.api.refusal("DELETE /networks/app"), /in use by container kit on node w1/);
  assert.equal((await lab.tsswarm("w1", ["swarm", "leave"])).code, 0);
  await manager.api.ok("DELETE /networks/app");
  await worker.reaches("both", { db: "db", [`${lab.address("w1")}:8080`]: "tool" });
});
