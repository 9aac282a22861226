// Removes stacks with their volumes on real nodes, and restores them without the projects' files.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Project } from "../compose/support/project.ts";

const lab = await openTestLab({ name: "restack", workers: 1 });

const COMPOSE = `services:
  web:
    build: .
    stop_grace_period: 0s
    environment: { GREETING: "\${GREETING}" }
    secrets: [key]
    volumes: [data:/data, ./notes:/notes, ./site.conf:/site.conf:ro]
    deploy: { update_config: { monitor: 1s } }
volumes: { data: {} }
secrets: { key: { file: ./key.txt } }`;

const version = (name: string): Record<string, string> => ({
  Dockerfile: `FROM tsswarm/demo:1\nENV VERSION=${name}\nVOLUME /cache\n`,
  "key.txt": `key-${name}\n`,
  "notes/sent": `sent-${name}\n`,
  "site.conf": `conf-${name}\n`,
});

test("trash restore undoes down -v, and the stack can then be rolled back", async () => {
  const project = new Project(lab, "shop", { ...version("one"), "compose.yml": COMPOSE });
  const state = async (): Promise<string> => {
    const files = "/run/secrets/key /site.conf /notes/sent /data/rows /cache/hit";
    return (await lab.run("exec", "shop_web", "sh", "-c", `echo $VERSION $GREETING $(cat ${files})`)).trim();
  };
  await project.useDeployer();
  await project.run("env", "set", "GREETING=hello");
  await project.run("up");
  project.write(version("two"));
  await project.run("up", "--build");
  await project.exec("web", "echo rows > /data/rows; echo hit > /cache/hit");
  assert.match(await project.run("down", "-v"), /To undo this .* "tsswarm trash restore shop"/);
  await project.run("env", "unset", "--all", "--yes");
  await lab.run("system", "prune", "--cluster", "--force");
  project.write({ ...version("gone"), "compose.yml": "" });

  assert.match(await project.run("trash", "restore", "shop"), /Restored stack shop/);
  assert.equal(await state(), "two hello key-two conf-two sent-two rows hit");
  assert.match(await lab.run("env", "ls", "-p", "shop"), /GREETING/);
  assert.match(await lab.run("releases", "shop"), /^3 .*trash restore.*\n2 .*\n1 /m);
  assert.doesNotMatch(await lab.run("trash", "ls"), / (stack|volume) /);
  project.write({ ...version("two"), "compose.yml": COMPOSE });
  assert.match(await project.run("up", "--plan"), /0 to create, 0 to update/);

  await project.run("rollback", "shop", "--with-secrets");
  assert.equal(await state(), "one hello key-one conf-one sent-one rows hit");

  assert.match(await project.run("down"), /tsswarm trash restore shop/);
  await project.run("trash", "restore", "shop");
  assert.equal(await state(), "one hello key-one conf-one sent-one rows hit");
});

const GATED = `services:
  db:
    image: tsswarm/demo:1
    command: [sh, -c, "[ ! -e /data/broken ] && exec sleep 600"]
    restart: "no"
    stop_grace_period: 0s
    volumes: [data:/data]
    deploy: { update_config: { monitor: 1s } }
volumes: { data: { driver_opts: { size: 128M } } }`;

test("a volume with a size keeps its data through a restore that fails and its repetition", async () => {
  const project = new Project(lab, "bank", { "compose.yml": GATED });
  await project.run("up");
  await project.exec("db", "echo rows > /data/rows; : > /data/broken");
  await project.run("down", "-v");
  await assert.rejects(lab.run("trash", "restore", "bank"), /still in the trash/);
  await lab.run("trash", "restore", "bank", "--no-rollback", "--detach");
  await lab.run("service", "update", "--args", "sleep 600", "bank_db");
  assert.equal((await lab.run("exec", "bank_db", "cat", "/data/rows")).trim(), "rows");
});

const SEEDED = `services:
  seed:
    image: tsswarm/demo:1
    command: [sh, -c, "echo seeded > /data/rows"]
    volumes: [data:/data]
  web:
    image: tsswarm/demo:1
    command: [/bin/busybox, httpd, -f, -h, /data]
    stop_grace_period: 0s
    volumes: [data:/data]
    depends_on: [seed]
    deploy: { update_config: { monitor: 1s } }
    x-tsswarm: { routes: "wiki.test:80,tls=none" }
volumes: { data: { driver_opts: { size: 128M, replicas: 2, replica-interval: 10s } } }`;

test("a restored stack serves its route and replicates its volume, and its seed does not run again", async () => {
  const project = new Project(lab, "wiki", { "compose.yml": SEEDED });
  const untilReplicated = (): Promise<boolean> => {
    const list = ["volume", "ls", "--cluster", "-f", "status=replica", "--format", "{{.Name}} {{.ReplicaAge}}"];
    const find = async (): Promise<true | undefined> => /^wiki_data \w+$/m.test(await lab.run(...list)) || undefined;
    return eventually(find, () => "a replica", { stepMs: 500 });
  };
  const curl = ["curl", "-s", "--noproxy", "*", "--connect-to", `::${lab.address("m1")}:`, "http://wiki.test/rows"];
  await project.run("up");
  await project.exec("web", "echo edited > /data/rows");
  await untilReplicated();
  await project.run("down", "-v");
  await lab.run("trash", "restore", "wiki");
  assert.equal((await lab.on("m1", curl)).stdout, "edited\n");
  await untilReplicated();
  assert.doesNotMatch(await lab.run("trash", "ls"), /wiki/);
  await project.run("logs");
  await project.run("up");
  assert.equal((await lab.on("m1", curl)).stdout, "edited\n");
});
