// Checks what the bundled CLI loads for the commands that must start quickly. test/bench/cli.ts measures their time.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { CACHE_FILE, SCRIPTS_FILE } from "../../../../deploy/cli/bundled.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { linkSockets } from "../../../../proto/base/socket-links.ts";
import { ControlService, ListNodesResponse, ListServicesResponse } from "../../../../proto/gen/control.ts";
import { InfoResponse, LocalService, VersionResponse } from "../../../../proto/gen/local.ts";
import { VERSION } from "../../../../proto/model/levels.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import { RpcServer, localCaller, sameAccess } from "../../../../proto/rpc/server.ts";
import { ROOT } from "../../../support/source-tree.ts";

const run = promisify(execFile);

/** Prints a `Loaded` to stderr when the process exits. */
const RECORDER = `
const vm = require("node:vm");
const scripts = [];
vm.Script = class extends vm.Script {
  constructor(text, options) {
    super(text, options);
    scripts.push({ name: /sourceURL=(.*)\\n$/.exec(text)[1], isCached: this.cachedDataRejected === false });
  }
};
process.on("exit", () => process.stderr.write(JSON.stringify({ scripts, builtIn: process.moduleLoadList })));`;

interface Loaded {
  readonly scripts: readonly { readonly name: string; readonly isCached: boolean }[];
  readonly builtIn: readonly string[];
}

const SLOW_BUILT_IN = /^NativeModule (crypto|tls|http2|zlib|child_process|worker_threads|internal\/fs\/promises)$/;
/** node:http2 loads these, so only a command without gRPC calls can avoid them. */
const HTTP2_BUILT_IN = /^NativeModule (crypto|tls|http2|internal\/fs\/promises)$/;
const SLOW_SCRIPT = /^(node_modules\/(?!commander|@bufbuild)|native\/|proto\/fields\/)/;
const SCRIPTS_MAX = 65;

function temporaryDir(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), "startup-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

/** Returns the socket of a daemon with one service, one node and no containers. */
async function fakeDaemon(t: TestContext, dir: string): Promise<string> {
  const sockets = { rpc: join(dir, "rpc"), api: join(dir, "api") };
  const { listNodes, listServices } = ControlService;
  const service = { listNodes, listServices, info: LocalService.info, version: LocalService.version };
  const handlers: Handlers<typeof service> = {
    listNodes: () => ReadableStream.from([ListNodesResponse.create({ nodes: [{ id: "n1" }] })]),
    listServices: () =>
      ReadableStream.from([ListServicesResponse.create({ services: [{ service: { spec: { name: "web" } } }] })]),
    version: () => Promise.resolve(VersionResponse.create({ version: VERSION })),
    info: () => Promise.resolve(InfoResponse.create({ nodeId: "n1" })),
  };
  const rpc = new RpcServer({ logger: silentLogger, callerOf: localCaller });
  rpc.add(service, handlers, sameAccess(service, ["local"]));
  await rpc.listenUnix(sockets.rpc);
  const api = createServer((_request, response) => response.end("[]")).listen(sockets.api);
  await once(api, "listening");
  t.after(async () => {
    api.close();
    await rpc.close(0);
  });
  linkSockets(sockets);
  return sockets.rpc;
}

for (const [line, prints, usesGrpc] of [
  ["service ls", / web /, true],
  ["node ls", /^n1 \*/m, true],
  ["ps", /^CONTAINER ID/, false],
  ["__complete service s", /^scale\t/, false],
  ["__complete service rm w", /^web\t/, true],
] as const) {
  test(`tsswarm ${line} loads little code, and all of it from the code cache`, async (t) => {
    const dir = temporaryDir(t);
    const recorder = join(dir, "recorder.cjs");
    writeFileSync(recorder, RECORDER);
    const host = `unix://${await fakeDaemon(t, dir)}`;
    const env = { PATH: process.env["PATH"], HOME: dir, TSSWARM_HOST: host, NODE_OPTIONS: `--require "${recorder}"` };
    const { stdout, stderr } = await run(join(ROOT, "deploy/bin/tsswarm"), line.split(" "), { env });
    assert.match(stdout, prints);
    const { scripts, builtIn } = JSON.parse(stderr) as Loaded;
    assert.equal(scripts[0]?.name, "deploy/cli/main.ts");
    assert.ok(builtIn.includes("NativeModule net"));
    assert.deepEqual(
      builtIn.filter((name) => SLOW_BUILT_IN.test(name) && !(usesGrpc && HTTP2_BUILT_IN.test(name))),
      [],
    );
    assert.deepEqual(
      scripts.filter(({ name, isCached }) => !isCached || SLOW_SCRIPT.test(name)),
      [],
    );
    assert.ok(scripts.length <= SCRIPTS_MAX, scripts.map(({ name }) => name).join("\n"));
  });
}

test("the CLI runs with the empty code cache of a cross build, and reports truncated scripts", async (t) => {
  const dir = temporaryDir(t);
  for (const name of ["tsswarm.cjs", SCRIPTS_FILE]) copyFileSync(join(ROOT, "dist", name), join(dir, name));
  writeFileSync(join(dir, CACHE_FILE), "");
  const words = [join(dir, "tsswarm.cjs"), "service", "update", "--help"];
  assert.match((await run(process.execPath, words)).stdout, /--publish-add/);
  truncateSync(join(dir, SCRIPTS_FILE), 100);
  await assert.rejects(run(process.execPath, words), /command.pack is truncated/);
});

test("the launcher's flags do not conflict with a user's choice of CA store", async () => {
  for (const choice of [
    { NODE_USE_SYSTEM_CA: "1" },
    { NODE_OPTIONS: "--use-system-ca" },
    { NODE_OPTIONS: "--use-bundled-ca" },
  ]) {
    const { stdout } = await run(join(ROOT, "deploy/bin/tsswarm"), ["--version"], {
      env: { ...process.env, ...choice },
    });
    assert.match(stdout, /^tsswarm version /);
  }
});
