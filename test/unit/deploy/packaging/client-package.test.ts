// Builds tsswarm-client, installs it offline, and runs its command and a script as an unprivileged user against a fake
// daemon. TSSWARM_TEST_NODE is the path of another Node.js to run them with.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { readSbom } from "../../../../deploy/packaging/sbom.ts";
import { VERSION } from "../../../../deploy/version.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { ControlService } from "../../../../proto/gen/control.ts";
import { LocalService, ResolveImageResponse, VersionResponse } from "../../../../proto/gen/local.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import { RpcServer, localCaller, sameAccess } from "../../../../proto/rpc/server.ts";
import { ACCESS } from "../../../../manager/app/rpc/access.ts";
import { set } from "../../../support/clusters/network-control.ts";
import { DASHBOARD_PACKAGES, checkServesPage } from "../../../support/servers/packaged-dashboard.ts";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
const NOBODY = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};

const dir = fs.mkdtempSync(join(tmpdir(), "tsswarm-client-test-"));
const [home, bin, socket] = [join(dir, "home"), join(dir, "bin"), join(dir, "daemon.sock")];
const installed = join(dir, "node_modules/tsswarm-client");
const server = new RpcServer({ logger: silentLogger, callerOf: localCaller });

const SCRIPT = `
import { type ServiceWithCounts, ServiceSpec, connect, isSwarmError } from "tsswarm-client";

const { control, close } = await connect();
const spec = ServiceSpec.create({ name: "web", task: { container: { image: "web:1" } } });
await control.createService({ spec });
const services: ServiceWithCounts[] = [];
for await (const page of control.listServices()) services.push(...page.services);
console.log(services.map((each) => each.service?.spec?.name).join());
// @ts-expect-error The request's type is checked.
void (() => control.getService({ ref: 1 }));
await control.getService({ ref: "absent" }).catch((error: unknown) => console.log(isSwarmError(error) && error.code));
await connect({ context: "absent" }).catch((error: unknown) => console.log(String(error)));
try {
  for await (const _message of control.watch({ includePresent: true })) close();
} catch (error) {
  console.log(isSwarmError(error) && error.code);
}
`;

const OPERATIONS = `
import { type ReasonCode, type StackResult, connect, hasReason, isSwarmError } from "tsswarm-client";

const cluster = await connect({ onWarning: console.log });
const report = (error: unknown) => console.log(isSwarmError(error) && error.code + " " + error.message);
const spec = { name: "api", task: { container: { image: "api:1" } } };
await cluster.createService({ spec, detach: true }, { onProgress: ({ kind }) => console.log(kind) });
await cluster.updateService({ ref: "api", image: "unreachable:1", detach: true }).catch(report);
await cluster.removeService({ ref: "api" }, { signal: AbortSignal.abort() }).catch(report);
const stop = new AbortController();
await cluster
  .scaleService({ ref: "api", replicas: 2 }, { signal: stop.signal, onProgress: ({ kind }) => kind === "tasks" && stop.abort() })
  .catch(report);
await cluster.removeService({ ref: "api" });

const stack = { name: "shop", files: ["outside.yml"] };
await cluster.planStack(stack).catch(report);
await cluster.planStack({ ...stack, text: "" }).catch(report);
const { steps } = await cluster.planStack({ ...stack, allow: ["fs.read=.."] });
console.log(steps.map(({ name }) => name).join());
void ((): Promise<StackResult> => cluster.deployStack(stack));
void ((code: ReasonCode) => hasReason(undefined, code));
cluster.close();
`;

const TYPE_ERRORS = [
  `cluster.deployStack({ files: ["a.yml"] });`,
  `cluster.deployStack({ name: "a", allow: ["everything"] });`,
  `cluster.deployStack({ name: "a" }, { onProgress: (event) => event.step });`,
  `cluster.scaleService({ ref: "a", replicas: "2" });`,
  `cluster.moveVolume({ volume: "a", node: "b" }).then((result) => result.absent);`,
  `hasReason(undefined, "absent");`,
  `Buffer.alloc(0);`,
];

function typeCheck(name: string, text: string): Promise<string> {
  fs.writeFileSync(join(dir, name), text, { mode: 0o644 });
  const flags = ["--noEmit", "--strict", "--module", "nodenext", "--target", "es2022"];
  return tool(join(ROOT, "node_modules/.bin/tsc"), ...flags, name);
}

async function tool(program: string, ...args: readonly string[]): Promise<string> {
  const env = { HOME: dir, PATH: process.env["PATH"], npm_config_audit: "false" };
  return (await promisify(execFile)(program, args, { cwd: dir, env, timeout: 120_000 })).stdout;
}

/** Returns stdout and stderr. Rejects if the program fails or does not exit. */
async function asUser(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { ...NOBODY, cwd: home, env: { HOME: home, PATH: bin, ...env }, timeout: 30_000 };
  const { stderr, stdout } = await promisify(execFile)(program, args, options);
  return stdout + stderr;
}

function tsswarm(line: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
  return asUser(join(dir, "node_modules/.bin/tsswarm"), line.split(" "), env);
}

before(async () => {
  for (const path of [home, bin]) fs.mkdirSync(path);
  const otherNode = process.env["TSSWARM_TEST_NODE"];
  // The user may be unable to enter the clone.
  if (otherNode === undefined) fs.copyFileSync(process.execPath, join(bin, "node"));
  else fs.symlinkSync(otherNode, join(bin, "node"));
  const tarball = await tool(process.execPath, join(ROOT, "deploy/packaging/client/main.ts"), "--out", dir);
  fs.writeFileSync(join(dir, "package.json"), '{ "type": "module" }');
  await tool("npm", "install", "--offline", "--ignore-scripts", tarball.trim());
  server.add(ControlService, (await set()).control, ACCESS.control);
  const local = { resolveImage: LocalService.resolveImage, version: LocalService.version };
  const handlers: Handlers<typeof local> = {
    version: () => Promise.resolve(VersionResponse.create({ version: VERSION })),
    resolveImage: ({ reference }) =>
      Promise.resolve(
        ResolveImageResponse.create(reference === "unreachable:1" ? { kept: true, warning: "no registry" } : {}),
      ),
  };
  server.add(local, handlers, sameAccess(local, ["local"]));
  await server.listenUnix(socket);
  for (const path of [dir, bin]) fs.chmodSync(path, 0o755);
  for (const path of [home, socket]) fs.chownSync(path, NOBODY.uid ?? -1, NOBODY.gid ?? -1);
});

after(async () => {
  await server.close(100);
  fs.rmSync(dir, { recursive: true, force: true });
});

test("the package has only scripts, types, the dashboard's page and licenses, and needs nothing at installation", () => {
  const read = (name: string): string => fs.readFileSync(join(installed, name), "utf8");
  const keys = Object.keys(JSON.parse(read("package.json")) as object);
  assert.deepEqual(
    keys.filter((key) => /^(scripts|os|cpu)$|dependencies/i.test(key)),
    [],
  );
  const entries = fs.readdirSync(installed, { recursive: true, withFileTypes: true });
  const files = entries
    .filter((each) => each.isFile())
    .map(({ name, parentPath }) => relative(installed, join(parentPath, name)));
  const others = files.filter((path) => !/\.(c?js|d\.ts)$|^lib\/dashboard\/[\w-]+\.(html|css|svg)$/.test(path));
  assert.deepEqual(others.sort(), ["LICENSE", "README.md", "THIRD-PARTY-LICENSES", "package.json", "sbom.cdx.json"]);
  const components = readSbom(join(installed, "sbom.cdx.json")).map(({ name }) => name);
  assert.deepEqual(
    components.filter((name) => ["commander", "koffi", "preact"].includes(name)),
    ["commander", "preact"],
  );
  for (const name of ["@bufbuild/protobuf", "commander", "yaml", ...DASHBOARD_PACKAGES])
    assert.match(read("THIRD-PARTY-LICENSES"), new RegExp(`^${name} \\d`, "m"));
  for (const path of files.filter((each) => each.startsWith("lib/"))) assert.doesNotMatch(read(path), /koffi/);
});

test("the command works without root, and keeps contexts in the user's home", async () => {
  assert.equal(await tsswarm("--version"), `tsswarm version ${VERSION}\n`);
  await tsswarm(`context create here --docker host=unix://${socket}`);
  assert.equal(await tsswarm("--context here secret ls -q"), "");
  assert.ok(fs.existsSync(join(home, ".config/tsswarm/contexts/here.json")));
});

test("the dashboard finds its page", async () => {
  await checkServesPage(join(dir, "node_modules/.bin/tsswarm"), {
    ...NOBODY,
    cwd: home,
    env: { HOME: home, PATH: bin },
  });
});

test("--env-file is read by tsswarm and not by Node", async () => {
  fs.writeFileSync(join(home, "a.env"), "TAG=7\r\nNODE_OPTIONS=--require=./absent\r\n", { mode: 0o644 });
  fs.writeFileSync(join(home, "a.yml"), "services:\r\n  web:\r\n    image: web:$TAG\r\n", { mode: 0o644 });
  assert.match(await tsswarm("stack config -c a.yml --env-file a.env"), /image: web:7\n/);
});

test("commands that need a node say so", async () => {
  const env = { TSSWARM_HOST: `unix://${dir}/absent.sock` };
  for (const line of ["lab up --managers 1", "doctor", "image load --demo", "dashboard --lab lab"])
    await assert.rejects(tsswarm(line, env), /needs the full tsswarm package/);
  await assert.rejects(tsswarm("secret ls", env), /Select a cluster with --host or --context/);
});

test("a script passes the type check with no other package, runs and exits", async () => {
  await typeCheck("script.ts", SCRIPT);
  const output = await asUser(join(bin, "node"), [join(dir, "script.ts")], { TSSWARM_HOST: `unix://${socket}` });
  assert.match(output, /^web\nNotFound\nSwarmError: context "absent" does not exist.*\nCancelled\n$/);
});

test("operations report progress, can be aborted, and read outside a project only with consent", async () => {
  fs.writeFileSync(join(dir, "outside.env"), "A=1\n", { mode: 0o644 });
  const file = "services: { web: { image: 'web:${HOME:-1}', env_file: ../outside.env } }";
  fs.writeFileSync(join(home, "outside.yml"), file, { mode: 0o644 });
  await typeCheck("operations.ts", OPERATIONS);
  const output = await asUser(join(bin, "node"), [join(dir, "operations.ts")], { TSSWARM_HOST: `unix://${socket}` });
  const lines = [
    "accepted",
    "no registry",
    "Unavailable unreachable:1 could not be looked up.*",
    "Cancelled .*",
    "Cancelled .*",
    "FailedPrecondition .*outside.env is outside the project.*",
    'InvalidArgument a stack needs either "files" or "text"',
    "shop_default,shop_web",
  ];
  assert.match(output, new RegExp(`^${lines.join("\n")}\n$`));
});

test("each wrong use of an operation is a type error", async () => {
  const start = 'import { connect, hasReason } from "tsswarm-client"; const cluster = await connect();';
  const errors = TYPE_ERRORS.map((_line, index) => `wrong.ts\\(${index + 2},.*\n( .*\n)*`);
  await assert.rejects(typeCheck("wrong.ts", [start, ...TYPE_ERRORS].join("\n")), {
    stdout: new RegExp(`^${errors.join("")}$`),
  });
});

test("the API loads where the platform is not Linux and only its own files can be read", async () => {
  for (const platform of ["darwin", "win32"]) {
    const script = `Object.defineProperty(process, "platform", { value: "${platform}" });
      console.log(typeof (await import("tsswarm-client")).connect);`;
    const flags = ["--permission", `--allow-fs-read=${dir}`, "--input-type=module", "--eval", script];
    assert.equal(await asUser(join(bin, "node"), flags), "function\n");
  }
});
