// Checks build output with real tools: a registry accepts the image and cache, and skopeo reads the image from it and
// from an archive.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { parseImageReference } from "../../proto/model/image/reference.ts";
import { NEVER } from "../container/support/engine.ts";
import { loginOf, testClient } from "../support/registry/client.ts";
import { startRegistry } from "../support/registry/real-registry.ts";
import { skopeo } from "../support/registry/skopeo.ts";
import { BASE, openBuildNode } from "./support/node.ts";

const DOCKERFILE = `FROM ${BASE}\nLABEL a=b\nRUN echo 1 > /a && rm /bin/vi\nCOPY Dockerfile /`;

test("pushes and pulls an image and its cache through a password-protected registry", async (t) => {
  const registry = await startRegistry({ auth: "basic" });
  t.after(() => registry.stop());
  const { password, username } = registry.login;
  const own = loginOf(registry.host, username, password);
  const login = (): Promise<typeof own> => Promise.resolve(own);
  const [name, ref] = [`${registry.host}/app:1`, `${registry.host}/app:cache`];
  const [first, second] = [await openBuildNode("first"), await openBuildNode("second")];
  await first.build(DOCKERFILE, { login, cacheTo: [{ kind: "registry", ref, isAll: true }] });
  assert.deepEqual((await second.build(DOCKERFILE, { login, cacheFrom: [ref] })).ran, []);

  const archive = join(first.dir, "app.tar");
  await writeFile(archive, first.images.save(["app"], NEVER));
  const target = { reference: parseImageReference(name), login: own };
  await testClient().client.push(target, await second.images.outgoing("app", NEVER), () => undefined, NEVER);
  for (const source of [`docker-archive:${archive}`, `docker://${name}`]) {
    const said = await skopeo("inspect", "--tls-verify=false", `--creds=${username}:${password}`, source);
    const { Labels, Layers } = JSON.parse(said) as { Labels: object; Layers: string[] };
    assert.deepEqual([Labels, Layers.length], [{ a: "b" }, 3]);
  }
  await assert.rejects(first.build(`FROM ${name}`), /failed to resolve source metadata/);
  await first.images.remove("app", { force: false }, NEVER);
  const { log, warnings } = await first.build(`FROM ${name}\nRUN cat /a`, { login });
  assert.deepEqual([log, warnings], ["1\n", []]);
  // After this, only the unpacked form of its layers remains.
  await first.images.remove("app", { force: false }, NEVER);
  await first.builder.prune({ all: true });
  assert.deepEqual((await first.build(`FROM ${name}\nENV a=b`, { login })).warnings, []);
});
