// Pushes multi-platform builds to a real registry, and reads them back with skopeo and dockerd.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { HOST_ARCHITECTURE } from "../../proto/base/host-architecture.ts";
import type { Ran } from "../cluster/support/program.ts";
import { dockerHost } from "../cluster/support/python-sdk.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { DOCKER_CLI, startDockerd } from "../docker/support/dockerd.ts";
import { startRegistry } from "../support/registry/real-registry.ts";
import { toolEnvironment, toolPath } from "../support/registry/tools.ts";
import { cachePath } from "../support/setup-cache.ts";

const BUILDX = cachePath("buildx/bin/docker-buildx");
const PLATFORMS = [`linux/${HOST_ARCHITECTURE}`, "linux/s390x", "linux/arm/v6"];

// With dockerd in its PATH, the daemon leaves Docker's ports free.
process.env["PATH"] = `${process.env["PATH"]}:${cachePath("dockerd/usr/sbin")}`;
const lab = await openTestLab({ name: "multi", workers: 0 });
const { netns } = labNodePaths(lab.lab.name, "m1");
const registry = await startRegistry({ netns, auth: "basic" });
after(() => registry.stop());

const { password, username } = registry.login;
const CREDENTIALS = `${username}:${password}`;
await output(lab.tsswarm("m1", ["login", "-u", username, "--password-stdin", registry.host], { input: password }));

const context = `${lab.scratch}/app`;
mkdirSync(context);
writeFileSync(
  `${context}/Dockerfile`,
  `FROM --platform=$BUILDPLATFORM tsswarm/demo:1 AS build
ARG TARGETPLATFORM
RUN printf $TARGETPLATFORM > /for
FROM scratch
COPY --from=build /for /`,
);

async function output(running: Promise<Ran>): Promise<string> {
  const { code, stderr, stdout } = await running;
  assert.equal(code, 0, stderr);
  return stdout;
}

function skopeo(...words: readonly string[]): Promise<string> {
  const env = { LD_LIBRARY_PATH: toolEnvironment()["LD_LIBRARY_PATH"] ?? "" };
  return output(lab.on("m1", [toolPath("skopeo"), "--insecure-policy", ...words], { env }));
}

for (const [client, program] of Object.entries({ tsswarm: `${BIN_DIR}/tsswarm`, buildx: BUILDX }))
  test(`${client} pushes an index that skopeo and dockerd read`, { skip: !existsSync(program) }, async (t) => {
    const name = `${registry.host}/${client}:1`;
    const words = [program, "build", "--platform", PLATFORMS.join(), "--label", `by=${client}`, "-t", name, "--push"];
    const cache = ["--cache-to", `type=registry,ref=${name}-cache`];
    await output(lab.on("m1", [...words, ...cache, context], { env: { DOCKER_HOST: dockerHost(lab, "m1") } }));

    const { manifests } = JSON.parse(
      await skopeo("inspect", "--raw", "--creds", CREDENTIALS, "--tls-verify=false", `docker://${name}`),
    ) as {
      readonly manifests: readonly { readonly platform: Readonly<Record<string, string>> }[];
    };
    assert.deepEqual(
      manifests.map(({ platform: { architecture, os, variant } }) =>
        [os, architecture, variant].filter(Boolean).join("/"),
      ),
      PLATFORMS,
    );
    // A copy verifies every digest and size.
    await skopeo(
      "copy",
      "--all",
      "--src-creds",
      CREDENTIALS,
      "--src-tls-verify=false",
      `docker://${name}`,
      `dir:${lab.scratch}/${client}`,
    );

    const skip = !existsSync(DOCKER_CLI) && 'no dockerd: run "node deploy/setup.mjs docker"';
    await t.test("dockerd pulls each platform", { skip }, () => pullWithDockerd(name));
  });

async function pullWithDockerd(name: string): Promise<void> {
  const dockerd = await startDockerd({ neighbor: { netns, address: lab.address("m1") } });
  await using _stop = { [Symbol.asyncDispose]: () => dockerd.stop() };
  const docker = (...args: string[]): Promise<string> => output(dockerd.docker(args));
  for (const platform of PLATFORMS) {
    await docker("pull", "--platform", platform, name);
    const format = "{{.Os}}/{{.Architecture}}{{with .Variant}}/{{.}}{{end}}";
    assert.equal(await docker("image", "inspect", "-f", format, name), `${platform}\n`);
    const id = (await docker("create", "--platform", platform, name, "none")).trim();
    assert.ok((await docker("cp", `${id}:/for`, "-")).includes(`\0${platform}\0`));
  }
}
