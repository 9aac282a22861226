// Routes, certificates and autoscaling beside 0.2.0: its managers block them, its workers are left out, and its CLI
// keeps them.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { SWARM_SETTINGS, routeSettings } from "../../http/support/kept-settings.ts";
import { statusOf } from "../../http/support/route-probes.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "route", release: "0.2.0", managers: 2, workers: 1 });
const { current, earlier, lab } = mixed;
const QUICK = ["--no-resolve-image", "--stop-signal=SIGKILL", "--update-monitor=0s"];
const WEB = { image: DEMO, stop_signal: "SIGKILL", deploy: { update_config: { monitor: "100ms" } } };
const ROUTED = {
  ...WEB,
  volumes: ["data:/data"],
  "x-tsswarm": {
    routes: "shop.test:80,tls=internal,http=allow",
    autoscale: { min: 2, max: 3, requests: 100 },
    shared_volumes: ["data"],
  },
};

function deployment(web: object): readonly string[] {
  const path = `${lab.scratch}/compose.yml`;
  writeFileSync(path, JSON.stringify({ services: { web }, volumes: { data: {} } }));
  return ["stack", "deploy", "-q", "--resolve-image=never", "-c", path, "shop"];
}

async function assertRefused(leader: string): Promise<void> {
  for (const words of [
    ["service", "create", "-d", "--name=new", "--route=new.test:80", ...QUICK, DEMO],
    ["service", "update", "-d", "--route-add=new.test:80", "plain"],
    ["service", "update", "-d", "--autoscale=min=1,max=2,cpu=1", "plain"],
    ...SWARM_SETTINGS.map((flag) => ["swarm", "update", flag]),
    deployment(ROUTED),
  ]) {
    const { code, stderr } = await lab.tsswarm("m2", words);
    assert.notEqual(code, 0, words.join(" "));
    assert.match(stderr, /0\.3\.0.*0\.2\.0/s, words.join(" "));
  }
  const canary = await lab.tsswarm("m2", ["service", "update", "-d", "--canary-traffic=5%", "--env-add=A=1", "plain"]);
  assert.notEqual(canary.code, 0);
  assert.match(canary.stderr, leader === "m1" ? /--canary-traffic.*0\.2\.0/s : /first add it with --route-add/);
  // The empty settings that remove them are accepted.
  await current("m2", ...deployment(WEB));
}

await earlier(
  "m1",
  "service",
  "create",
  "-q",
  "--name=plain",
  "--constraint=node.role==worker",
  "-p=8080:80",
  ...QUICK,
  DEMO,
);

test("they are refused while a manager runs 0.2.0, whichever leads", async () => {
  await mixed.upgrade("m2");
  for (const leader of ["m1", "m2"]) {
    await mixed.lead(leader);
    await assertRefused(leader);
  }
});

test("a cluster that has not used them can be downgraded", async () => {
  await mixed.upgrade("m1");
  await current("m1", ...deployment({ ...WEB, labels: { a: "1" } }));
  await current("m1", "service", "update", "-d", "--label-add=a=1", "--autoscale=none", "plain");
  await current("m1", "swarm", "update", "--task-history-limit=4");
  await mixed.takeBack("m1");
  assert.equal(await earlier("m1", "service", "ls", "--format={{.Name}}"), "plain\nshop_web\n");
  await mixed.upgrade("m1");
});

test("a 0.2.0 worker is no router and gets no routed task, but keeps working", async () => {
  await current("m1", "swarm", "update", ...SWARM_SETTINGS);
  await current("m1", ...deployment(ROUTED));
  assert.equal(await current("m1", "route", "ls", "--format={{.Routers}}"), "2/2\n");
  const nodes = await current("m1", "service", "ps", "-f", "desired-state=running", "--format={{.Node}}", "shop_web");
  assert.match(nodes, /^(m\d\n){2}$/);
  const statuses = mixed.nodes.map((node) => statusOf(lab, { node, host: "shop.test" }));
  assert.deepEqual(await Promise.all(statuses), ["200", "200", "000"]);
  await current("m1", "service", "scale", "plain=2");
  assert.ok(await lab.http("w1", `http://${lab.address("m1")}:8080/`), "its published port answers");
});

test("the 0.2.0 CLI keeps the settings that it does not know, and reads the new events", async () => {
  const before = await routeSettings(lab, "shop_web");
  for (const words of [
    ["service", "update", "-d", "--label-add=b=1", "shop_web"],
    ["service", "update", "--plan", "--label-add=b=2", "shop_web"],
    ["service", "rollback", "-d", "shop_web"],
    ["swarm", "update", "--task-history-limit=3"],
    deployment({ ...WEB, volumes: ["data:/data"], labels: { a: "2" } }),
  ]) {
    await earlier("m1", ...words);
    assert.deepEqual(await routeSettings(lab, "shop_web"), before, words.join(" "));
  }
  await assert.rejects(earlier("m1", "service", "scale", "-d", "shop_web=3"), /shop_web is autoscaled/);
  await current("m1", "service", "update", "-d", "--autoscale=none", "shop_web");
  await earlier("m1", "service", "scale", "shop_web=1");
  assert.equal(await statusOf(lab, { node: "m1", host: "shop.test" }), "200");
  assert.match(await earlier("m1", "service", "ls"), /shop_web +replicated +1\/1/);
  assert.match(await earlier("m1", "events", "--since=1h", "--until=0s"), /certificate create .*shop\.test/);
});
