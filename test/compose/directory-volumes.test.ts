// A directory's volume takes a deployer's edits and replacements, also after a move, a restore and a failover.

import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Project } from "./support/project.ts";

const VOLUME = "shop_dir.data";
const CHANGED = /changed both here/;
const lab = await openTestLab({ name: "seed", workers: 2 });
const deploy = { placement: { constraints: ["node.role==worker"] }, update_config: { monitor: "100ms" } };
const base = { image: "tsswarm/demo:1", stop_grace_period: "0s", deploy };
const healthcheck = { test: "sleep 0.5", interval: "200ms" };
const services = {
  db: { ...base, healthcheck, volumes: ["./data:/data"] },
  web: { ...base, restart: "no", volumes: ["./data/conf:/conf:ro"] },
};
const project = new Project(lab, "shop", {
  "compose.yml": JSON.stringify({ services }),
  "data/": { owner: 33, mode: 0o750 },
  "data/conf": "one\n",
  "data/sample": "",
});
await project.useDeployer();

async function contents(): Promise<string> {
  const parts = [project.exec("db", "stat -c %u:%a /data; ls -A /data"), project.exec("web", "cat /conf")];
  return (await Promise.all(parts)).join("").trim().replaceAll("\n", " ");
}

async function contentsOnceRunning(): Promise<string> {
  for (const name of ["shop_db", "shop_web"]) await lab.untilRunning(name, 1);
  return contents();
}

test("it is filled once, and takes an edit after a move", async () => {
  await project.run("up");
  assert.equal(await contents(), "33:750 conf sample one");
  await project.exec("db", "mv /data/sample /data/rows");
  const source = await project.nodeOf("db");
  await lab.run("volume", "move", VOLUME, source === "w1" ? "w2" : "w1");
  // The plain copy would keep a replica off its node.
  await eventually(
    async () => (await lab.tsswarm(source, ["volume", "rm", "--local", VOLUME])).code === 0 || undefined,
  );
  assert.equal(await contentsOnceRunning(), "33:750 conf rows one");
  project.write({ "data/conf": "edited\n" });
  await project.run("up");
  assert.equal(await contents(), "33:750 conf rows edited");
});

test("a rollback returns its files to an earlier release, and forward again", async () => {
  await project.run("rollback");
  assert.equal(await contents(), "33:750 conf rows one");
  await project.run("rollback", "--to", "2");
  assert.equal(await contents(), "33:750 conf rows edited");
});

test("up gives it a size and replicas", async () => {
  const volumes = { "dir.data": { driver_opts: { size: "128m", replicas: 2, "replica-interval": "10s" } } };
  project.write({ "compose.override.yml": JSON.stringify({ volumes }) });
  await assert.rejects(project.run("up"), /adds compose.override.yml from this checkout/);
  assert.doesNotMatch(await project.run("up", "--yes"), CHANGED);
  assert.equal(await contents(), "33:750 conf rows edited");
  assert.equal(await lab.run("volume", "operations", "-q"), "");
  const [repository, passphrase] = [`${lab.scratch}/repository`, `${lab.scratch}/passphrase`];
  mkdirSync(repository);
  writeFileSync(passphrase, "correct horse battery staple");
  await lab.run("volume", "destination", "add", "disk", repository, "--passphrase-file", passphrase);
  await project.run("volume", "backup", VOLUME);
  await project.run("volume", "restore", VOLUME, "--overwrite", "--stop");
  assert.equal(await contentsOnceRunning(), "33:750 conf rows edited");
  assert.doesNotMatch(await project.run("up", "--plan"), /changed both|starts with|plain directory/);
});

test("a replacement is undone by a rollback, and returns once the services run on the local files", async () => {
  project.write({ "data/conf": "two\n", "broken.yml": "services: {web: {command: [/absent]}}" });
  const files = ["compose.yml", "compose.override.yml", "broken.yml"].flatMap((file) => ["-f", file]);
  await assert.rejects(project.run("up", ...files, "--replace", "./data", "--yes"), /rolled back/);
  assert.equal(await contents(), "33:750 conf rows edited");
  await project.run("up", "--replace", "./data", "--yes");
  assert.match(await lab.run("service", "ls", "-f", "name=shop_db"), /1\/1/);
  assert.equal(await contents(), "33:750 conf sample two");
  assert.match(await project.run("up"), /up to date/);
});

test("a restore is not replaced again", async () => {
  await project.run("volume", "restore", VOLUME, "--overwrite", "--stop");
  assert.equal(await contentsOnceRunning(), "33:750 conf rows edited");
  await project.run("up");
  assert.equal(await contents(), "33:750 conf rows two");
});

test("its replica gets the new files and their list, and it outlives down", async () => {
  project.write({ "data/old": "" });
  await project.run("up");
  const other = (await project.nodeOf("db")) === "w1" ? "w2" : "w1";
  const labelsOn = async (node: string): Promise<string> =>
    (await lab.tsswarm(node, ["volume", "inspect", "-f", "{{json .Labels}}", VOLUME])).stdout;
  const expected = await labelsOn(await project.nodeOf("db"));
  await eventually(
    async () => (await labelsOn(other)) === expected || undefined,
    () => "a replica",
    { stepMs: 500 },
  );
  await project.run("down");
  await lab.run("volume", "failover", VOLUME, "--force");
  assert.equal(
    (await lab.tsswarm(other, ["run", "--rm", "-v", `${VOLUME}:/d`, base.image, "cat", "/d/conf"])).stdout,
    "two\n",
  );
  project.write({ "data/conf": "three\n" });
  rmSync(`${project.dir}/data/old`);
  await project.run("up");
  assert.equal(await contents(), "33:750 conf rows three");
});

test("real nodes tell that they lack a volume driver", async () => {
  const file = { services: { db: { ...base, volumes: ["v:/v"] } }, volumes: { v: { driver: "absent" } } };
  const { code, stderr } = await new Project(lab, "blog", { "compose.yml": JSON.stringify(file) }).tsswarm(["up"]);
  assert.match(stderr, /no available node reports volume driver absent/);
  assert.equal(code, 1);
});
