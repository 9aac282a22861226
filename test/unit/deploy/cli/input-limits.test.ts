// Tests that input over a limit is rejected before it is read or parsed. Nothing is timed: the files are endless, or
// parsing them would exceed a heap limit.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { after, test } from "node:test";
import { Worker } from "node:worker_threads";
import { readBounded } from "../../../../agent/container/host-files.ts";
import { parseJson as parseImageJson } from "../../../../agent/image/image-config.ts";
import { parseJson } from "../../../../deploy/daemon/http/server/body.ts";
import { parseConfig, readConfig } from "../../../../deploy/docker/credentials/config-file.ts";
import { hasTooManyValues } from "../../../../proto/base/value-limit.ts";
import { seccompSetting } from "../../../../proto/model/task/seccomp.ts";
import { readIgnoreFile } from "../../../../proto/parse/dockerignore.ts";
import { runCommand } from "../../../support/cli/run-command.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";

const dir = mkdtempSync(join(tmpdir(), "tsswarm-limits-"));
after(() => rmSync(dir, { recursive: true }));

function saved(name: string, text: string): string {
  writeFileSync(join(dir, name), text);
  return join(dir, name);
}

/** Runs the commands in a worker thread with a small heap, and returns their errors. */
async function errorsInSmallHeap(commands: readonly (readonly string[])[]): Promise<readonly string[]> {
  const code = `
    const { parentPort, workerData: { url, commands } } = require("node:worker_threads");
    import(url).then(async ({ runCommand }) => {
      const errors = [];
      for (const words of commands) errors.push((await runCommand(words, { control: {} })).err);
      parentPort.postMessage(errors);
    });`;
  const workerData = { url: import.meta.resolve("../../../support/cli/run-command.ts"), commands };
  const worker = new Worker(code, { eval: true, workerData, resourceLimits: { maxOldGenerationSizeMb: 128 } });
  return ((await once(worker, "message")) as [readonly string[]])[0];
}

test("files with too many values or services are rejected before they are parsed", async () => {
  const config = (name: string, text: string): string[] => ["stack", "config", "-c", saved(name, text)];
  const env = saved("many.env", "A=\n".repeat(1_300_000));
  const services = Array.from({ length: 150_000 }, (_, n) => `  s${n}:\n    image: a\n`).join("");
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    [config("block.yml", `x-a:\n${"- ab\n".repeat(700_000)}`), /block.yml is too long: the limit is 500000/],
    [config("flow.yml", `x-a: [${"a,".repeat(2_000_000)}]`), /flow.yml: the files have more than 500000 values/],
    [config("stray.yml", "]".repeat(4_000_000)), /stray.yml: the files have more than 500000 values/],
    [config("env.yml", `services: {a: {image: a, env_file: ${env}}}`), /many.env is too long/],
    [["run", "--env-file", env, "a"], /--env-file .*many.env is too long/],
    [["stack", "deploy", "-c", saved("services.yml", `services:\n${services}`), "s"], /at most 2000 services/],
  ];
  const errors = await errorsInSmallHeap(cases.map(([words]) => words));
  for (const [index, [, message]] of cases.entries()) assert.match(errors[index] ?? "", message);
});

test("an endless file is read only up to its limit", async () => {
  for (const words of [
    ["run", "--env-file", "/dev/zero", "a"],
    ["run", "--label-file", "/dev/zero", "a"],
    ["run", "--security-opt", "seccomp=/dev/zero", "a"],
    ["service", "create", "--env-file", "/dev/zero", "a"],
  ])
    assert.match((await runCommand(words, { control: {} })).err, /\/dev\/zero is larger than 4MiB/, words.join(" "));
  symlinkSync("/dev/zero", join(dir, "config.json"));
  await assert.rejects(readConfig(join(dir, "config.json")), /config.json: it is larger than 4MiB/);
  assert.equal((await readBounded("/dev/zero")).length, 65_536);
});

test("a file over the limit of its content is named before anything is sent", async () => {
  const text = (kib: number): string => "x".repeat(kib * 1_024 + 1);
  const big = (kib: number): string => saved(`big-${kib}`, text(kib));
  const env = saved("big.env", ["A", "B", "C"].map((key) => `${key}=${text(50)}\n`).join(""));
  const profile = saved("big.json", JSON.stringify({ defaultAction: text(128) }));
  const pem = saved("big.pem", `-----BEGIN CERTIFICATE-----${text(64)}-----END CERTIFICATE-----`);
  const deploy = (name: string, service: object, rest = {}): string =>
    `stack deploy -c ${saved(name, JSON.stringify({ services: { a: { image: "a", ...service } }, ...rest }))} s`;
  saved(".dockerignore", text(1_024));
  for (const [line, limit] of [
    [`service create --env-file ${env} a`, "128KiB"],
    [`service create --env-file ${saved("big-one.env", `A=${text(64)}`)} a`, "64KiB"],
    [`service create --security-opt seccomp=${profile} a`, "128KiB"],
    [deploy("1.yml", { env_file: env }), "128KiB"],
    [`up -p s -f ${saved("2.yml", JSON.stringify({ services: { a: { image: "a", label_file: env } } }))}`, "128KiB"],
    [deploy("3.yml", { secrets: ["a"] }, { secrets: { a: { file: big(500) } } }), "500KiB"],
    [deploy("4.yml", { configs: ["a"] }, { configs: { a: { file: big(1_000) } } }), "1000KiB"],
    [`build -f ${big(2_048)} ${dir}`, "2MiB"],
    [`build -f ${saved("Dockerfile", "FROM scratch")} ${dir}`, "1MiB"],
    [`swarm update --redis-ca ${pem}`, "64KiB"],
    [`volume destination add --passphrase-file ${big(1)} a /backups`, "1KiB"],
    [`volume destination add --passphrase-file ${big(0)} --secret-access-key-file ${big(1)} a s3://bucket`, "1KiB"],
    [`volume destination add --passphrase-file ${big(0)} --ssh-key-file ${big(16)} a sftp://a@localhost/a`, "16KiB"],
  ] as const) {
    // `up` reads from the cluster first, to list every obstacle.
    const control = line.startsWith("up") ? new StackCluster().client : {};
    const { err } = await runCommand(line.split(" "), { control });
    assert.match(
      err,
      new RegExp(`/(big\\S+|.dockerignore) is too large: the limit for .* is ${limit}`),
      `${line}: ${err}`,
    );
  }
});

test("an endless answer to a confirmation counts as no", async () => {
  let bytes = 0;
  const stdin = new Readable({
    read() {
      bytes += 65_536;
      setImmediate(() => this.push(bytes > 8_000_000 ? null : "y".repeat(65_536)));
    },
  });
  assert.equal((await runCommand(["container", "prune"], { stdin })).code, 0);
  assert.ok(bytes < 2_000_000, `${bytes} bytes were read`);
});

test("JSON is counted before it is parsed, without the punctuation in strings", () => {
  assert.equal(hasTooManyValues(JSON.stringify(Array(500_000).fill(0))), false);
  assert.equal(hasTooManyValues(JSON.stringify(['\\"', ",[{".repeat(500_000)])), false);
  assert.equal(hasTooManyValues(JSON.stringify(["\\", ...Array<number>(500_000).fill(0)])), true);
  // It is not closed, so parsing first would report a syntax error.
  const json = `[${"{},".repeat(300_000)}`;
  for (const parse of [
    () => parseJson(json, "request body"),
    () => parseImageJson(Buffer.from(json), "its config"),
    () => parseConfig(json),
    () => seccompSetting("a.json", () => json),
  ])
    assert.throws(parse, /more than 500000 values/);
});

test("the patterns of an ignore file are counted before they are parsed", () => {
  assert.throws(() => readIgnoreFile(Buffer.from("!\n".repeat(10_001))), /more than 10000 exclude patterns/);
});
