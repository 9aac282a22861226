// A 0.2.0 worker would ignore encryption, so it gets no encrypted network and keeps the cluster's setting off.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "crypt", release: "0.2.0", managers: 1, workers: 1 });
const { current, earlier, lab } = mixed;
const OLD = /node w1 runs 0\.2\.0: upgrade node w1 to tsswarm 0\.3\.0 or later/;

function untilMatch(read: () => string | Promise<string>, pattern: RegExp): Promise<unknown> {
  return eventually(
    async () => pattern.exec(await read()) ?? undefined,
    () => String(pattern),
  );
}

const why = (): Promise<string> => current("m1", "why", "web");
const running = async (): Promise<string> =>
  (await current("m1", "service", "ps", "--format", "{{.Node}} {{.CurrentState}}", "web"))
    .match(/^\S+(?= Running)/gm)
    ?.join() ?? "";
const workerLog = (): string => readFileSync(labNodePaths(lab.lab.name, "w1").log, "utf8");

test("an older worker takes no task or container of an encrypted network", async () => {
  await mixed.upgrade("m1");
  await assert.rejects(current("m1", "swarm", "update", "--encrypt-data-path"), OLD);
  const created = await lab.tsswarm("m1", "network create --attachable --opt encrypted secret".split(" "));
  assert.match(created.stderr, OLD);
  await current("m1", ..."service create -d --name web --mode global --network secret".split(" "), DEMO);
  await untilMatch(running, /^m1$/);
  await untilMatch(why, /network secret is encrypted: the node runs 0\.2\.0/);
  await assert.rejects(earlier("w1", "run", "--rm", "--network", "secret", DEMO, "true"), OLD);
});

test("it does once upgraded, and loses the task and its saved table when downgraded", async () => {
  await mixed.upgrade("w1");
  await lab.untilRunning("web", 2);
  await mixed.takeBack("w1");
  await untilMatch(why, /network secret is encrypted: the node runs 0\.2\.0/);
  await untilMatch(running, /^m1$/);
  assert.match(workerLog(), /network table.*wire type/);
});

test("with --encrypt-data-path it can neither register nor join", async () => {
  await mixed.upgrade("w1");
  assert.match(await current("m1", "swarm", "update", "--encrypt-data-path"), /All overlay traffic .* is encrypted/);
  await mixed.replace("w1", "earlier");
  await untilMatch(workerLog, /the cluster has --encrypt-data-path, .* w1 runs 0\.2\.0: upgrade it/);
  await earlier("w1", "swarm", "leave", "--force");
  const token = (await current("m1", "swarm", "join-token", "-q", "worker")).trim();
  const join = ["swarm", "join", "--token", token, `${lab.address("m1")}:2377`];
  await assert.rejects(earlier("w1", ...join), /the cluster has --encrypt-data-path, .*: upgrade this node/);
  await mixed.replace("w1", "current");
  await current("w1", ...join);
  assert.equal((await current("m1", "node", "ls", "-q")).trim().split("\n").length, 3, "the failed join adds no node");
});
