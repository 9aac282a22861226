// Tests what a Compose file may do without --allow: read outside its project, and run privileged builds.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { after, test } from "node:test";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { type CommandOutcome, runCommand } from "../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

const root = realpathSync(mkdtempSync(`${tmpdir()}/tsswarm-consent-`));
after(() => rmSync(root, { recursive: true }));
const [app, other] = [`${root}/app`, `${root}/app-other`];
for (const dir of [app, other, `${app}/linked`]) mkdirSync(dir);
for (const dir of [app, other]) {
  writeFileSync(`${dir}/vars`, "A=hush\n");
  writeFileSync(`${dir}/Dockerfile`, "FROM scratch\n");
  writeFileSync(`${dir}/base.yml`, "services: {base: {image: nginx}}\n");
}
symlinkSync(other, `${app}/out`);
symlinkSync(`${other}/vars`, `${app}/.env`);
symlinkSync(`${other}/Dockerfile`, `${app}/linked/Dockerfile`);
/** A build that starts ends with this error. */
const BUILT = /the build started/;

function stack(
  line: string | readonly string[],
  file: string,
  env: Record<string, string> = {},
): Promise<CommandOutcome> {
  const { control } = new StackCluster();
  writeFileSync(`${app}/compose.yml`, file);
  const words = typeof line === "string" ? line.split(" ") : line;
  const name = words[0] === "config" ? [] : ["shop"];
  const path = `${app}/compose.yml`;
  return runCommand(
    words[0] === "up" ? [...words, "-f", path, "-p", "shop"] : ["stack", ...words, "-c", path, ...name],
    {
      env: { DOCKER_CONFIG: "/nonexistent", ...env },
      local: {
        resolveImage: () => Promise.resolve({ digest: "", platforms: [], warning: "" }),
        info: () => Promise.reject(new Error("the build started")),
      },
      control: {
        listServices: (request) => control.listServices(request, LOCAL),
        listNodes: (request) => control.listNodes(request, LOCAL),
        deployStack: (requests) => control.deployStack(requests, LOCAL),
      },
    },
  );
}

const web = (keys: string, rest = ""): string => `services: {web: {image: nginx, ${keys}}}\n${rest}`;

test("reading outside the project needs --allow, and --strict has no effect", async () => {
  const files = ["../app-other", other, "out"].flatMap((dir) => [
    `include: [${dir}/base.yml]`,
    web(`extends: {file: ${dir}/base.yml, service: base}`),
    web(`env_file: ${dir}/vars`),
    web(`label_file: ${dir}/vars`),
    web("secrets: [a]", `secrets: {a: {file: ${dir}/vars}}`),
    web("configs: [a]", `configs: {a: {file: ${dir}/vars}}`),
    web("build: {context: ., secrets: [a]}", `secrets: {a: {file: ${dir}/vars}}`),
    web(`build: ${dir}`),
    web(`build: {context: ., dockerfile: ${dir}/Dockerfile}`),
    web(`build: {context: ., additional_contexts: {a: ${dir}}}`),
    web(`build: {context: ., ssh: ["a=${app}/vars,${dir.startsWith("/") ? dir : `${app}/${dir}`}/vars"]}`),
  ]);
  for (const file of [...files, web("build: linked"), web(`env_file: ${app}/out/../app-other/vars`)]) {
    const diff = /include|extends|label_file|out\/\.\./.test(file) ? "up --plan" : "diff --build --allow ssh";
    const usual = await stack(diff, file);
    assert.match(usual.err, /is outside the project.*--allow fs.read=/, file);
    assert.deepEqual([usual.code, usual.out], [1, ""], file);
    const allowed = await stack(`${diff} --strict all --allow fs.read=${other}`, file);
    assert.doesNotMatch(allowed.err, /outside/, file);
    assert.ok(allowed.code === 0 || BUILT.test(allowed.err), allowed.err);
  }
});

test("one error has the flag for all paths and privileges, and nothing that the files contain", async () => {
  const more = `${root}/more dir`;
  mkdirSync(more);
  for (const name of ["env", "key", "nested"]) writeFileSync(`${more}/${name}`, "A=hush\n");
  writeFileSync(`${more}/lib.yml`, "services: {lib: {image: nginx, env_file: nested}}");
  const file = web(
    `env_file: "${more}/env", secrets: [a], build: {context: ../app-other, network: host}`,
    `secrets: {a: {file: "${more}/key"}}\ninclude: ["${more}/lib.yml"]`,
  );
  const { code, err } = await stack(`up --env-file ${app}/vars`, file);
  const [, flag = ""] = /add --allow '(.*)'$/m.exec(err) ?? [];
  const paths = [other, ...["env", "key", "lib.yml", "nested"].map((name) => `${more}/${name}`)];
  assert.deepEqual([code, flag.split(",").sort()], [1, [...paths.map((path) => `fs.read=${path}`), "network.host"]]);
  assert.doesNotMatch(err, /hush/);
  assert.match((await stack(["up", `--env-file=${app}/vars`, "--allow", flag], file)).err, BUILT);
});

test("stack config applies the same check, also to a linked --env-file", async () => {
  const file = web("env_file: out/vars");
  const env = { TSSWARM_STRICT: "compose-paths" };
  assert.partialDeepStrictEqual(await stack("config", file), { code: 1, out: "" });
  const allowed = await stack("config --allow fs.read=*", file, env);
  assert.deepEqual([allowed.out.includes("hush"), allowed.err], [true, ""]);
  assert.equal((await stack(`config --env-file ${app}/.env`, web("user: $A"), env)).code, 1);
  assert.match((await stack(`config --env-file ${other}/vars`, web("user: $A"), env)).out, /hush/);
  const inside = await stack("config", web("env_file: vars, user: '${UNSET:-}'"), env);
  assert.deepEqual([inside.code, inside.err], [0, ""]);
});

test("a privileged build needs --allow in a deploy, and is skipped in a preview without it", async () => {
  const builds = {
    "network: host": "network.host",
    "network: shop_backend": "network.host",
    "entitlements: ['network.host,security.insecure']": "network.host,security.insecure",
    "entitlements: [network.metadata]": "network.metadata",
    "privileged: true": "security.insecure",
    "ssh: [default]": "ssh",
  };
  for (const [keys, allow] of Object.entries(builds)) {
    const file = web(`build: {context: ., ${keys}}`);
    const usual = await stack("deploy --build", file);
    assert.ok(usual.err.includes(`--allow ${allow}`) && usual.code === 1 && !BUILT.test(usual.err), usual.err);
    assert.match((await stack(`deploy --build --allow ${allow}`, file)).err, BUILT);
    for (const preview of ["deploy --plan --build", "diff --build"]) {
      const { code, err, out } = await stack(preview, file);
      assert.deepEqual([code, out.includes("shop_web")], [0, true], err);
      assert.ok(err.includes("skipped the build of service web") && err.includes(`--allow ${allow}`), err);
      assert.match((await stack(`${preview} --strict all --allow ${allow}`, file)).err, /^[^\n]*the build started\n$/);
    }
  }
  assert.match((await stack("diff --build --strict all", web("build: {context: ., network: none}"))).err, BUILT);
});

test("a preview also skips the builds that use a skipped image", async () => {
  const file = `services:
  lib: {build: {context: ., privileged: true}}
  web: {build: {context: ., additional_contexts: {lib: "service:lib"}}}`;
  const { code, err } = await stack("diff --build", file);
  assert.equal(code, 0);
  assert.match(err, /skipped the build of service web/);
});
