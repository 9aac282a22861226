// What the daemon of an idle worker loads. Everything that it loads stays in memory.

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { daemonPid } from "../../deploy/lab/process.ts";
import { defined } from "../../proto/base/assert.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { openTestLab } from "./support/test-lab.ts";

const SOURCE_BYTES_MAX = 3_800_000;

interface Loaded {
  readonly urls: readonly string[];
  readonly builtins: readonly string[];
  readonly workerThreads: number;
}

const lab = await openTestLab({ name: "loaded", workers: 1 });

async function restartAndReport(): Promise<Loaded> {
  const path = join(lab.scratch, "loaded.json");
  const preload = join(import.meta.dirname, "support/report-loaded.cjs");
  await lab.stop("w1");
  const { env } = process;
  process.env = { ...env, NODE_OPTIONS: `--require "${preload}"`, LOADED_REPORT: path };
  await lab.start("w1").finally(() => (process.env = env));
  // This needs the worker's session and its network.
  await untilPasses(async () => assert.match(await lab.run("network", "doctor"), /\S/));
  process.kill(defined(daemonPid(lab.lab, "w1"), "the daemon's PID"), "SIGUSR2");
  await untilPasses(() => assert.ok(existsSync(path)));
  return JSON.parse(readFileSync(path, "utf8")) as Loaded;
}

const loaded = await restartAndReport();
const chunks = loaded.urls.filter((url) => /\/dist\/[^/]+\.c?js$/.test(url)).map((url) => fileURLToPath(url));
const sources = chunks.flatMap(
  (path) => (JSON.parse(readFileSync(`${path}.map`, "utf8")) as { readonly sources: readonly string[] }).sources,
);

test("only the packages that a worker needs are loaded", () => {
  const packages = new Set(sources.flatMap((path) => /node_modules\/((?:@[^/]+\/)?\w[^/]*)/.exec(path)?.[1] ?? []));
  assert.deepEqual([...packages].sort(), [
    "@bufbuild/protobuf",
    "@grpc/grpc-js",
    "@js-sdsl/ordered-map",
    "@leichtgewicht/ip-codec",
    "async-mutex",
    "commander",
    "dns-packet",
    "ipaddr.js",
    "lru-cache",
  ]);
});

test("the manager and optional features are not loaded", () => {
  assert.ok(sources.includes("../agent/agent.ts"));
  for (const path of [
    "manager/",
    "agent/builder/builder.ts",
    "agent/router/serving.ts",
    "agent/volume/btrfs/sized-volumes.ts",
    "agent/volume/restic/restic.ts",
    "deploy/daemon/metrics/metrics.ts",
  ]) {
    assert.ok(existsSync(join(import.meta.dirname, "../..", path)), `${path} has moved`);
    assert.deepEqual(
      sources.filter((source) => source.startsWith(`../${path}`)),
      [],
    );
  }
});

test("the loaded source is small, and V8 can store it with one byte per character", () => {
  const text = chunks.map((path) => readFileSync(path, "utf8")).join("");
  assert.ok(text.length <= SOURCE_BYTES_MAX, `${text.length} bytes are loaded`);
  assert.equal(Buffer.byteLength(text), text.length);
});

test("Node's fetch and web streams are not loaded", () => {
  assert.ok(loaded.builtins.includes("NativeModule http"));
  assert.deepEqual(
    loaded.builtins.filter((name) => /undici|webstreams/.test(name)),
    [],
  );
});

test("no worker thread runs", () => {
  assert.equal(loaded.workerThreads, 0);
});
