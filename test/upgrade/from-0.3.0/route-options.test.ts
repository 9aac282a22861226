// Route options beside 0.3.0: its routers never serve a route without its password, and its CLI keeps the options.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { statusOf, untilServed, untilStatus } from "../../http/support/route-probes.ts";
import { passwordFile } from "../../support/fixtures/password-file.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "ropt", release: "0.3.0", managers: 1, workers: 1 });
const { lab } = mixed;
const current = (line: string): Promise<string> => mixed.current("m1", ...line.split(" "));
const earlier = (line: string): Promise<string> => mixed.earlier("m1", ...line.split(" "));
const GUARD =
  "service update -d --route-add=a.test/admin:80,basic-auth=users --route-add=b.test,redirect=http://a.test web";
const ADMIN = { node: "w1", host: "a.test", path: "/admin" };

test("a 0.3.0 router blocks options, and rejects their routes if it becomes a router later", async () => {
  writeFileSync(`${lab.scratch}/users`, passwordFile("one"));
  await earlier(`secret create users ${lab.scratch}/users`);
  await earlier(`service create -q --name=web --route=a.test:80 --no-resolve-image --update-monitor=0s ${DEMO}`);
  await assert.rejects(current(GUARD), /needs tsswarm 0\.4\.0/);
  await mixed.upgrade("m1");
  await assert.rejects(current(GUARD), /router w1 runs 0\.3\.0/);
  await current("swarm update --router-constraint-add=node.role==manager");
  await current(GUARD);
  await current("swarm update --router-constraint-rm=node.role==manager");
  await untilServed(lab);
  assert.equal(await statusOf(lab, ADMIN), "403");
  assert.equal(await statusOf(lab, { ...ADMIN, path: "/" }), "200");
  assert.equal(await statusOf(lab, { ...ADMIN, node: "m1" }), "401");
  await mixed.upgrade("w1");
  await untilStatus(lab, ADMIN, "401");
});

test("the 0.3.0 CLI keeps options and the cluster's redirects", async () => {
  await current("swarm update --router-redirect-add=c.test,redirect=http://a.test");
  const settings = (): Promise<string> =>
    mixed.current("m1", "route", "inspect", "--format={{json .Spec}}", "a.test/admin", "b.test", "c.test");
  const before = await settings();
  await earlier("service update -d --label-add=a=1 web");
  await earlier("swarm update --router-drain-delay=1s");
  await assert.rejects(earlier("service update -d --route-add=d.test:80 web"), /options that this client would remove/);
  assert.equal(await settings(), before);
});
