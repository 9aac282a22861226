// Tests that `--with-registry-auth` covers the registries of mounted images, against the real API of a fake cluster.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { after, test } from "node:test";
import { VersionResponse } from "../../../../../proto/gen/local.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

const env = { DOCKER_CONFIG: await mkdtemp(`${tmpdir()}/registry-auth-`) };
after(() => rm(env.DOCKER_CONFIG, { recursive: true }));
const auths = Object.fromEntries(["a", "b", "c"].map((name) => [`${name}.example`, { auth: btoa("ann:word") }]));
await writeFile(`${env.DOCKER_CONFIG}/config.json`, JSON.stringify({ auths }));
const MOUNT = "type=image,src=b.example/site:1,dst=/www";

/** Runs the command and returns the registries that the cluster then has credentials for. */
async function registriesAfter({ control, fake }: StackCluster, words: string): Promise<readonly string[]> {
  const ran = await runCommand(words.split(" "), {
    env,
    local: {
      version: () => Promise.resolve(VersionResponse.create({ version: VERSION })),
      resolveImage: () => Promise.resolve({ digest: "", platforms: [], warning: "" }),
    },
    control: {
      listNodes: (request) => control.listNodes(request, LOCAL),
      listServices: (request) => control.listServices(request, LOCAL),
      getService: (request) => control.getService(request, LOCAL),
      createService: (request) => control.createService(request, LOCAL),
      updateService: (request) => control.updateService(request, LOCAL),
    },
  });
  assert.equal(ran.code, 0, ran.err);
  return fake.view.registryCredentials
    .all()
    .map(({ spec }) => spec.registry)
    .sort();
}

test("service create sends the credentials for a mounted image", async () => {
  const words = `service create -d --with-registry-auth --mount ${MOUNT} a.example/web:1`;
  assert.deepEqual(await registriesAfter(new StackCluster(), words), ["a.example", "b.example"]);
});

test("service update sends the credentials for existing and added image mounts", async () => {
  const cluster = new StackCluster();
  assert.deepEqual(await registriesAfter(cluster, `service create -d --name web --mount ${MOUNT} a.example/web:1`), []);
  const words = "service update -d --with-registry-auth --mount-add type=image,src=c.example/more:1,dst=/more web";
  assert.deepEqual(await registriesAfter(cluster, words), ["a.example", "b.example", "c.example"]);
});
