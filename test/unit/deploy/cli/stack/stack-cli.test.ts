// Tests `stack deploy` against the real API of a fake cluster: digests, credentials and loss of the leader.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { Readable } from "node:stream";
import { test } from "node:test";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { BackupDestination } from "../../../../../proto/gen/backups.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { type CommandOutcome, type CommandSetup, runCommand } from "../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

const digestOf = (digit: string): string => `sha256:${digit.repeat(64)}`;

function deploy(
  cluster: StackCluster,
  flags: readonly string[],
  { digest = "", ...stage }: CommandSetup & { readonly digest?: string } = {},
): Promise<CommandOutcome> {
  const { control } = cluster;
  return runCommand(["stack", "deploy", "-c", "-", ...flags, "shop"], {
    stdin: Readable.from([Buffer.from(stage.input ?? "services: {web: {image: 'registry.example/web:1'}}")]),
    env: stage.env ?? { DOCKER_CONFIG: "/nonexistent" },
    local: { resolveImage: () => Promise.resolve({ digest, platforms: [], warning: "" }) },
    control: {
      listServices: (request) => control.listServices(request, LOCAL),
      listNodes: (request) => control.listNodes(request, LOCAL),
      deployStack: (requests) => control.deployStack(requests, LOCAL),
      watchDeployment: (request) => {
        cluster.finish();
        return control.watchDeployment(request, LOCAL);
      },
      ...stage.control,
    },
  });
}

test("only --resolve-image always follows a moved tag, and an unresponsive registry changes nothing", async () => {
  const cluster = new StackCluster();
  const after = async (mode: string, digest: string): Promise<string | undefined> => {
    assert.equal((await deploy(cluster, ["--resolve-image", mode], { digest })).code, 0);
    return cluster.service("shop_web").spec.task.container.imageDigest;
  };
  assert.equal(await after("changed", digestOf("1")), digestOf("1"));
  assert.equal(await after("changed", digestOf("2")), digestOf("1"));
  assert.equal(await after("never", digestOf("2")), digestOf("1"));
  assert.equal(await after("always", ""), digestOf("1"));
  assert.equal(await after("always", digestOf("2")), digestOf("2"));
});

test("the images of a large stack are looked up together", async () => {
  const cluster = new StackCluster();
  const { control } = cluster;
  const names = Array.from({ length: 30 }, (_, index) => `s${index}`);
  const everyone: PromiseWithResolvers<void> = Promise.withResolvers();
  let asked = 0;
  const services = Object.fromEntries(names.map((name) => [name, { image: `registry.example/${name}` }]));
  const ran = await runCommand(["stack", "deploy", "-c", "-", "--plan", "shop"], {
    stdin: Readable.from([Buffer.from(JSON.stringify({ services }))]),
    env: { DOCKER_CONFIG: "/nonexistent" },
    local: {
      resolveImage: async () => {
        asked += 1;
        if (asked === names.length) everyone.resolve();
        await everyone.promise;
        return { digest: digestOf("1"), platforms: [], warning: "" };
      },
    },
    control: {
      listServices: (request) => control.listServices(request, LOCAL),
      deployStack: (requests) => control.deployStack(requests, LOCAL),
    },
  });
  assert.deepEqual([ran.code, asked], [0, names.length], ran.err);
});

test("--with-registry-auth sends credentials to the cluster, except for a plan", async (t) => {
  const cluster = new StackCluster();
  const env = { DOCKER_CONFIG: await mkdtemp(`${tmpdir()}/stack-`) };
  t.after(() => rm(env.DOCKER_CONFIG, { recursive: true }));
  await writeFile(
    `${env.DOCKER_CONFIG}/config.json`,
    JSON.stringify({ auths: { "registry.example": { auth: btoa("ann:word") } } }),
  );
  const users = async (...flags: readonly string[]): Promise<readonly string[]> => {
    assert.equal((await deploy(cluster, flags, { env })).code, 0);
    return cluster.fake.view.registryCredentials.all().map(({ spec }) => spec.username);
  };
  assert.deepEqual(await users(), []);
  assert.deepEqual(await users("--with-registry-auth", "--plan"), []);
  assert.deepEqual(await users("--with-registry-auth"), ["ann"]);
});

test("a lost response and a broken watch result in one deploy, with each line printed once", async () => {
  const cluster = new StackCluster();
  const lost = new SwarmError("Unavailable", "the leader is gone", { details: { from: "daemon" } });
  const calls = { deploy: 0, watch: 0 };
  const ran = await deploy(cluster, [], {
    control: {
      deployStack: async function* (requests) {
        const answer = await collectPages(cluster.control.deployStack(requests, LOCAL));
        if ((calls.deploy += 1) === 1) throw lost;
        yield answer;
      },
      watchDeployment: async function* (request) {
        if ((calls.watch += 1) === 1) cluster.fake.run();
        else cluster.finish();
        for await (const message of cluster.control.watchDeployment(request, LOCAL)) {
          yield message;
          if (calls.watch === 1) throw lost;
        }
      },
    },
  });
  const out =
    "Creating network shop_default\nCreating service shop_web\n  shop_web: 1/1 running\nRelease 1 is complete\nStack shop is deployed\n";
  assert.deepEqual(ran, { code: 0, err: "", out });
  assert.equal(cluster.deployment.number, 1);
});

test("driver options that have no effect are stored with a warning", async () => {
  const cluster = new StackCluster();
  const file = `services: {web: {image: web, networks: {default: {driver_opts: {a: b}}}}}
networks: {default: {driver_opts: {c: d}}}`;
  const { control } = cluster;
  const ran = await runCommand(["stack", "deploy", "-d", "--resolve-image", "never", "-c", "-", "shop"], {
    stdin: Readable.from([Buffer.from(file)]),
    control: {
      ...cluster.client,
      watchDeployment: (request) => {
        cluster.finish();
        return control.watchDeployment(request, LOCAL);
      },
    },
  });
  assert.equal(ran.code, 0, ran.err);
  cluster.finish();
  assert.match(ran.err, /option c has no effect[^]*driver options have no effect \(a\)/);
  assert.deepEqual(cluster.service("shop_web").spec.task.networks[0]?.driverOptions, { a: "b" });
});

test("a deploy that is rolled back warns of the backup schedule that ends", async () => {
  const cluster = new StackCluster();
  cluster.fake.commit((tx) =>
    tx.backupDestinations.create(withMeta(BackupDestination.create({ id: "d1", name: "disk" }))),
  );
  const file = (volume: string): string =>
    `services: {db: {image: db, volumes: ["data:/data"]}}\nvolumes: {data: {${volume}}}`;
  assert.equal((await deploy(cluster, [], { input: file("") })).code, 0);
  const { code, err } = await deploy(cluster, [], {
    input: file("x-tsswarm: {backup: {destination: disk, schedule: '@daily'}}").replace("image: db", "image: stuck"),
    control: {
      watchDeployment: async function* (request) {
        cluster.until(() => cluster.service("shop_db").spec.backups !== undefined);
        await cluster.control.cancelDeployment(request, LOCAL);
        cluster.finish();
        yield* cluster.control.watchDeployment(request, LOCAL);
      },
    },
  });
  assert.match(err, /was rolled back.*"@daily" of volume shop_data to disk ends/s);
  assert.equal(code, 1);
});
