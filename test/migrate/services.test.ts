// Services with unusual data and settings go over and back, and the plan names what cannot move.

import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { demoImage } from "../../deploy/lab/demo-image.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { all } from "../../deploy/migrate/hosts.ts";
import { startRegistry } from "../support/registry/real-registry.ts";
import { IS_DOCKER, migrate, tryMigrate } from "./support/checks.ts";
import { DOCKER_MANAGER, NODES, openSwarmLab } from "./support/swarm-lab.ts";

const swarm = await openSwarmLab({
  name: "kinds",
  docker: process.env["TSSWARM_TEST_DOCKER"] === "20.10" ? "20.10" : "28.5",
});
const { lab } = swarm;
await all(NODES, (node) => swarm.docker(node, "load", "--input", demoImage()));
const docker = (...args: readonly string[]) => swarm.docker(DOCKER_MANAGER, ...args);
const IMAGE = "tsswarm/demo:1";
/** Logs which cluster started the container to /data/log. */
const LOGS = `${IS_DOCKER} && echo -n d >> /data/log || echo -n t >> /data/log; sleep 1000`;

/** Creates the service STACK_NAME. */
function create(name: string, flags: string, script = LOGS, image = IMAGE) {
  const [stack, service] = name.split("_");
  const label = service === undefined ? [] : ["--label", `com.docker.stack.namespace=${stack}`];
  const common = [
    "--quiet",
    "--no-resolve-image",
    "--stop-signal=KILL",
    "--entrypoint=",
    "--endpoint-mode=dnsrr",
    ...label,
  ];
  return docker(
    "service",
    "create",
    "--name",
    name,
    ...common,
    ...flags.split(" ").filter(Boolean),
    image,
    "sh",
    "-c",
    script,
  );
}

/** Returns "NAME:OUTPUT" for each of Docker's containers with that prefix. */
async function inDocker(prefix: string, script: string): Promise<readonly string[]> {
  const lines = [];
  for (const node of NODES)
    for (const name of (await swarm.docker(node, "ps", "--filter", `name=^${prefix}`, "--format", "{{.Names}}")).match(
      /\S+/g,
    ) ?? [])
      lines.push(`${name.replace(/\.\w{25}/g, "")}:${await swarm.docker(node, "exec", name, "sh", "-c", script)}`);
  return lines.sort();
}

test("volumes per slot, per node, anonymous and with options keep their data", async () => {
  const [bound, host] = [`${lab.scratch}/bound`, `${lab.scratch}/host`];
  for (const dir of [bound, host]) mkdirSync(dir);
  await all(NODES, (node) =>
    swarm.docker(node, "volume", "create", "-o", "type=none", "-o", "o=bind", "-o", `device=${bound}`, "bound"),
  );
  const w2 = (await swarm.docker("w2", "info", "--format", "{{.Swarm.NodeID}}")).trim();
  await Promise.all([
    create(
      "mix_slots",
      "--replicas 3 --replicas-max-per-node 1 --mount src=slot{{.Task.Slot}},dst=/data --env SLOT={{.Task.Slot}}",
      `echo -n $SLOT >> /data/log; ${LOGS}`,
    ),
    create("mix_global", "--mode global --mount src=each,dst=/data"),
    create("mix_anonymous", "--mount dst=/data"),
    create("mix_options", "--mount src=bound,dst=/data"),
    create("mix_host", `--mount type=bind,src=${host},dst=/data --constraint node.id==${w2}`),
    create("mix_once", "--detach --restart-condition none --mount src=once,dst=/data", "echo -n x >> /data/log"),
    create("mix_zero", "--replicas 0 --network host"),
  ]);
  const plan = await migrate(swarm, "plan");
  assert.match(plan, /^mix: can move/m);
  assert.match(plan, /mix_anonymous: its anonymous volume at \/data is copied/);
  assert.match(plan, /mix_host: a constraint keeps it on w2/);
  await migrate(swarm, "stack", "mix");
  assert.equal(await lab.run("exec", "mix_slots.2", "cat", "/data/log"), "2d2t");
  assert.match(await lab.run("service", "ls"), /mix_once +replicated +0\/0/);
  await all(NODES, (node) => swarm.docker(node, "system", "prune", "--all", "--force", "--volumes"));
  await lab.run("service", "update", "--quiet", "--mount-add", "src=new,dst=/new", "mix_host");
  assert.match((await tryMigrate(swarm, "back", "mix")).stderr, /mix_host mounts other volumes than in Docker/);
  await lab.run("service", "rollback", "--quiet", "mix_host");
  await migrate(swarm, "back", "mix");
  await all(NODES, (node) => swarm.docker(node, "load", "--input", demoImage()));
  assert.deepEqual(await inDocker("mix_", "cat /data/log"), [
    "mix_anonymous.1:dtd",
    ...NODES.map(() => "mix_global:dtd"),
    "mix_host.1:dtttd",
    "mix_options.1:dtd",
    ...[1, 2, 3].map((slot) => `mix_slots.${slot}:${slot}d${slot}t${slot}d`),
  ]);
  assert.equal((await docker("service", "ps", "--quiet", "mix_once")).trim().split("\n").length, 1);
  await docker("stack", "rm", "mix");
});

test("a service without a stack moves with a templated config, and a templated secret needs its source", async () => {
  const template = { node: DOCKER_MANAGER, input: "{{.Service.Name}}" };
  for (const kind of ["secret", "config"])
    await swarm.dockerWithInput(template, kind, "create", "--template-driver", "golang", `own-${kind}`, "-");
  await create("lone", "--secret own-secret --config own-config", "sleep 1000");
  assert.match(
    (await tryMigrate(swarm, "stack", "lone")).stderr,
    /secret own-secret: Docker does not reveal its source/,
  );
  await lab.tsswarm("m1", ["secret", "create", "--template-driver", "golang", "own-secret", "-"], template);
  assert.match(
    (await tryMigrate(swarm, "stack", "--stop-first", "other", "lone")).stderr,
    /invalid --stop-first "other"/,
  );
  assert.match(
    await migrate(swarm, "stack", "--stop-first", "lone", "lone"),
    /Stopping lone in Docker[^]*Starting the services/,
  );
  assert.equal(await lab.run("exec", "lone.1", "cat", "/own-config", "/run/secrets/own-secret"), "lonelone");
  await migrate(swarm, "back", "lone");
  assert.match(await lab.run("secret", "ls"), /own-secret/);
  assert.match(await migrate(swarm, "back", "lone"), /Docker runs lone/);
  assert.match((await tryMigrate(swarm, "back", "absent")).stderr, /no migration of stack absent/);
});

test("a pinned image is pulled by its digest, or copied if its registry is gone", async (t) => {
  const registry = await startRegistry({ netns: labNodePaths(lab.lab.name, DOCKER_MANAGER).netns, port: 5000 });
  t.after(() => registry.stop());
  for (const name of ["pulled", "copied"]) {
    const image = `${registry.host}/${name}:1`;
    // It shares no layer with the demo image, which tsswarm has in another compression.
    await docker("export", "--output", `${lab.scratch}/root.tar`, (await docker("create", IMAGE)).trim());
    await docker("import", "--change", `ENV NAME=${name} PATH=/bin`, `${lab.scratch}/root.tar`, image);
    const digest = /sha256:\w{64}/.exec(await docker("push", image))?.[0] ?? "";
    await create(name, `--constraint node.hostname==${DOCKER_MANAGER}`, "sleep 1000", `${image}@${digest}`);
    if (name === "copied") await registry.stop();
    const output = await migrate(swarm, "stack", name);
    assert.equal(output.includes("Docker's image is copied"), name === "copied", output);
    if (name === "pulled") assert.match(await lab.run("service", "inspect", name), new RegExp(digest));
    // This node cannot reach the registry, and gets the image from the first.
    await lab.run(
      "service",
      "update",
      "--quiet",
      "--constraint-rm",
      "node.hostname==w1",
      "--constraint-add",
      "node.hostname==w2",
      name,
    );
    assert.equal(await lab.run("exec", `${name}.1`, "sh", "-c", "echo $NAME"), `${name}\n`);
    await docker("system", "prune", "--all", "--force");
    await docker("load", "--input", demoImage());
    await migrate(swarm, "back", name);
    assert.deepEqual(await inDocker(name, "echo -n $NAME"), [`${name}.1:${name}`]);
  }
});

test("the plan names each obstacle", async () => {
  await lab.run("volume", "create", "exists");
  await Promise.all([
    create("a_port", "--publish published=9000,target=80,mode=host", "sleep 1000"),
    create("b_role", "--constraint node.role==manager --mount src=role,dst=/data"),
    create("c_job", "--detach --mode replicated-job", "sleep 1000"),
    create("d_volume", "--mount src=exists,dst=/data"),
    create("e_broken", "--detach --constraint node.labels.missing==true"),
    create("f_writer", "--mount src=written,dst=/data --constraint node.hostname==w2"),
  ]);
  await lab.create("taken", "--publish", "9000:80", "--replicas", "0", IMAGE);
  await swarm.docker("w2", "run", "--detach", "--name", "other", "--volume", "written:/data", IMAGE);
  const plan = await migrate(swarm, "plan");
  for (const obstacle of [
    /port 9000\/tcp: tsswarm's service taken publishes it/,
    /b_role: it runs on w1, where tsswarm would not place it/,
    /c_job: the job is still running/,
    /volume exists: tsswarm already has one on m1/,
    /e_broken: Docker runs 0 of its 1 tasks/,
    /volume written: container other on w2 writes to it/,
  ])
    assert.match(plan, obstacle);
  assert.equal(plan.match(/cannot move yet/g)?.length, 6);
});
