// `tsswarm events` and GET /events on real daemons: callers are recorded, on any manager, across promotions and
// restarts, and without a quorum.

import assert from "node:assert/strict";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { apiSocketOf } from "../../proto/base/socket-links.ts";
import { ApiClient, filtersQuery } from "../support/servers/api-client.ts";
import { eventually } from "./support/timeouts.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "event", workers: 1 });
const DEMO = "tsswarm/demo:1";

/** Returns past events, one per line. */
async function events(node: string, filters: string, format = ""): Promise<string> {
  const words = [
    ...filters.split(" ").map((filter) => `--filter=${filter}`),
    ...(format === "" ? [] : ["--format", format]),
  ];
  const { code, stderr, stdout } = await lab.tsswarm(node, ["events", "--until", "now", ...words]);
  assert.equal(code, 0, stderr);
  return stdout;
}

async function until(read: () => string | Promise<string>, pattern: RegExp): Promise<string> {
  let text = "";
  return eventually(
    async () => (pattern.test((text = await read())) ? text : undefined),
    () => `${String(pattern)} in ${text}`,
  );
}

test("a service's events include its tasks and containers in order, with the caller and exit status", async () => {
  await lab.create("web", "--constraint", "node.hostname==m1", "--restart-delay", "0s", DEMO);
  const [task] = await lab.untilRunning("web", 1);
  await lab.run("kill", task?.status.container?.containerId ?? "");
  const told = await until(() => events("m1", "service=web"), /task failed.*task running/s);
  assert.match(
    told,
    /service create \w+ \(by=root on m1, name=web\).*task create.*container start.*container kill \w+ \(by=.*task failed/s,
  );
  assert.match(
    await events("m1", "task=web.1 node=m1 event=failed"),
    /^.*exitCode=137.*reason=.*state.old=running\)\n$/,
  );
  assert.equal(await events("m1", "type=task node=w1"), "");
});

test("a listener receives cluster events once its node is promoted, and a forwarded call records its caller", async () => {
  const api = new ApiClient(apiSocketOf(labNodePaths(lab.lab.name, "w1").socket) ?? "");
  const listener = await api.open(`GET /events?${filtersQuery({ type: ["service", "secret"] })}`);
  let heard = "";
  listener.on("data", (piece) => (heard += String(piece)));
  await lab.run("node", "promote", "w1");
  await until(async () => (await lab.tsswarm("w1", ["node", "ls"])).stdout, /Reachable/);
  await lab.tsswarm("w1", ["service", "rm", "web"], { env: { SUDO_USER: "zoë" } });
  await until(() => events("w1", "type=service"), /service create.*service destroy/s);
  assert.match(await events("m1", "by=zoë"), /^\S+ service remove \w+ \(by=zoë \(as root\) on w1, name=web\)\n$/);
  await api.call("POST /secrets/create", { Name: "key", Data: btoa("hunter2") });
  await until(() => heard, /"secret".*"by":".*root\)? on w1"/);
  listener.destroy();
  assert.deepEqual(heard.match(/(?<="Action":")\w+/g), ["remove", "create"]);
  assert.equal(await events("m1", "event=kill", "{{.Actor.Attributes.signal}}"), "9\n15\n");
});

test("a manager reports the same events after a crash and without a quorum, and then the new leader", async () => {
  const before = await events("m1", "service=web");
  assert.equal(await events("w1", "service=web"), await events("m1", "service=web scope=swarm"));
  await Promise.all([lab.kill("m1"), lab.kill("w1")]);
  await lab.start("m1");
  assert.equal(await events("m1", "service=web"), before);
  await lab.start("w1");
  await until(() => events("w1", "type=leader"), /elected.*\n.*elected.*name=[mw]1/);
});

test("the CLI reports how far back history goes and which filters exist", async () => {
  const { stderr } = await lab.tsswarm("m1", ["events", "--since", "3d", "--until", "2d"]);
  assert.match(stderr, /^WARNING: the cluster's history reaches back to \d{4}-/);
  assert.match((await lab.tsswarm("m1", ["events", "-f", "servce=web"])).stderr, /invalid filter 'servce'.* service,/);
});
