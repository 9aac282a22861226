// Tests daemon.json, `tsswarmd --validate`, and the warnings about settings that stored state overrides.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { configuredStateDir } from "../../../../deploy/config-file.ts";
import { ignoredSettings } from "../../../../deploy/daemon/settings/ignored-settings.ts";
import {
  type DaemonOptions,
  daemonCommand,
  loadDaemonOptions,
  parseDaemonOptions,
} from "../../../../deploy/daemon/settings/options.ts";
import { validateOptions } from "../../../../deploy/daemon/settings/validate.ts";
import { ROOT } from "../../../support/source-tree.ts";

const dir = mkdtempSync(join(tmpdir(), "tsswarm-config-"));
const path = join(dir, "daemon.json");
after(() => rmSync(dir, { recursive: true }));

function load(content: unknown, ...flags: string[]) {
  writeFileSync(path, typeof content === "string" || Buffer.isBuffer(content) ? content : JSON.stringify(content));
  return loadDaemonOptions(["--config-file", path, ...flags]).options;
}

const fromFlags = (text: string) => parseDaemonOptions(text.split(/\s+/));

test("Docker's keys and value shapes mean the same as the flags", () => {
  const options = load({
    "data-root": "/srv/state",
    "exec-root": "/run/other",
    "swarm-default-advertise-addr": "eth1",
    labels: ["zone=a", "note=--x=y"],
    "node-generic-resources": ["gpu=2"],
    "default-ulimits": { nofile: { Name: "nofile", Soft: 1024, Hard: 4096 }, core: { soft: -1, hard: -1 } },
    "registry-mirrors": ["https://mirror.example"],
    "insecure-registries": ["registry.example:5000"],
    hosts: ["tcp://0.0.0.0:2376"],
    group: "docker",
    tls: false,
    tlsverify: true,
    tlscacert: "/ca.pem",
    "log-level": "debug",
    "image-port": 7000,
    "image-gc-high-threshold": 90,
    "build-cache-size": "2g",
  });
  const flags = `--state-dir /srv/state --run-dir /run/other --advertise-addr eth1 --label zone=a --label note=--x=y
    --node-generic-resource gpu=2 --default-ulimit nofile=1024:4096 --default-ulimit core=-1
    --registry-mirror https://mirror.example --insecure-registry registry.example:5000 -H tcp://0.0.0.0:2376
    --docker-group docker --tlsverify --tlscacert /ca.pem --log-level debug --image-port 7000
    --image-gc-high-threshold 90 --build-cache-size 2g`;
  assert.deepEqual(options, fromFlags(flags));
  assert.equal(configuredStateDir({ TSSWARM_CONFIG_FILE: path }), "/srv/state");
});

test("every flag is a key, and empty values leave the defaults", () => {
  const names = daemonCommand()
    .options.map((option) => option.name())
    .filter((name) => !["config-file", "validate", "version"].includes(name));
  for (const empty of [null, "", [], {}])
    assert.deepEqual(load(Object.fromEntries(names.map((name) => [name, empty]))), parseDaemonOptions([]));
});

test("flags and the file combine, but may not set the same thing", () => {
  assert.deepEqual(load({ labels: ["a=b"] }, "--image-port", "0"), fromFlags("--label a=b --image-port 0"));
  assert.throws(() => load({ labels: ["a=b"] }, "--label", "c=d"), /"labels": it is also set by the flag --label/);
  assert.throws(() => load({ "data-root": "/a", "state-dir": "/b" }), /"state-dir": it is also set as "data-root"/);
});

test("files from Windows editors and empty files work", () => {
  assert.equal(load('\uFEFF{\r\n  "log-level": "warn"\r\n}\r\n').logLevel, "warn");
  assert.deepEqual(load("\n"), parseDaemonOptions([]));
  assert.deepEqual(load(Buffer.from("\uFEFF{}", "utf16le")), parseDaemonOptions([]));
});

test("an invalid file is rejected with its path and the cause", () => {
  for (const [content, cause] of [
    ['{\n"labels": [],\n}', /invalid JSON \(line 3 column 1\)/],
    ["[]", /not a JSON object/],
    [Buffer.from("{}", "utf16le"), /save the file as UTF-8/],
    [Buffer.from('{"labels": ["city=Köln"]}', "latin1"), /line 1 is not UTF-8/],
    [" ".repeat(1_048_577), /larger than/],
    [{ "live-restore": true, validate: true }, /unknown keys "live-restore", "validate"; the keys are .*data-root/],
    ['{"__proto__": 1}', /unknown key "__proto__"/],
    [{ "log-level": "loud" }, /"log-level": .*debug, info, warn, error/],
    [{ "log-level": ["info"] }, /"log-level": it takes one value/],
    [{ tlsverify: "true" }, /"tlsverify": it must be true or false/],
    [{ "metrics-addr": true }, /"metrics-addr": it must be a string or a number/],
    [{ labels: { a: "b" } }, /"labels": it must be a string, a number or a list/],
    [{ labels: ["a"] }, /invalid --label "a"/],
    [{ "image-port": 70_000 }, /"image-port": invalid --image-port/],
    [{ "default-ulimits": { nofile: { Soft: 1 } } }, /each entry needs "soft" and "hard"/],
    [{ "default-ulimits": { nofile: { Soft: 1, Hrad: 2 } } }, /unknown field "hrad"/],
    [{ "data-root": "state" }, /must be an absolute path/],
  ] as const) {
    assert.throws(() => load(content), cause);
    assert.throws(() => load(content), new RegExp(path));
  }
  assert.throws(() => loadDaemonOptions(["--config-file", join(dir, "missing")]), /cannot read .*missing: ENOENT/);
  execFileSync("mkfifo", [join(dir, "fifo")]);
  assert.throws(() => loadDaemonOptions(["--config-file", join(dir, "fifo")]), /not a regular file/);
});

test("validation finds what would fail later", async () => {
  await assert.rejects(validateOptions(load({ "listen-addr": "0.0.0.0:99999" })), /port 99999 is over 65535/);
  await assert.rejects(validateOptions(load({ group: "no-such-group" })), /no such group/);
  await assert.rejects(validateOptions(load({ tlsverify: true, tlscacert: path })), /must be a certificate/);
  mkdirSync(join(dir, "docker-run/libnetwork"), { recursive: true });
  await assert.rejects(validateOptions(load({ "exec-root": join(dir, "docker-run") })), /belongs to Docker/);
});

test("the daemon validates without creating state, and never starts on Docker's directory", () => {
  const state = join(dir, "state");
  const run = (...flags: string[]) =>
    spawnSync(process.execPath, ["--no-warnings", join(ROOT, "deploy/daemon/main.ts"), ...flags], {
      env: { TSSWARM_CONFIG_FILE: path },
      encoding: "utf8",
      timeout: 60_000,
    });
  load({ "data-root": state, "exec-root": join(dir, "run") });
  const valid = run("--validate");
  assert.deepEqual([valid.status, valid.stderr, existsSync(state)], [0, "configuration OK\n", false]);
  mkdirSync(state);
  writeFileSync(join(state, "engine-id"), "id");
  const refused = run();
  assert.deepEqual([refused.status, existsSync(join(state, "tsswarmd.lock"))], [1, false]);
  assert.match(refused.stderr, /state belongs to Docker; choose another --state-dir \("data-root"\)/);
});

test("the launchers' source entry points exist", () => {
  for (const name of ["tsswarm", "tsswarmd"]) {
    const main =
      /\|\| main=\$root\/(\S+)/.exec(readFileSync(join(ROOT, "deploy/bin", name), "utf8"))?.[1] ?? "no entry point";
    assert.ok(existsSync(join(ROOT, main)), main);
  }
});

test("an address setting gets a warning if the stored address differs", () => {
  const stored = { listenAddr: "0.0.0.0:2378", advertiseAddr: "192.0.2.1:2378", dataPathAddr: "" };
  const addresses = [{ interfaceName: "eth0", address: "192.0.2.1" }];
  const flagsIn = (options: DaemonOptions) =>
    ignoredSettings(options, stored, addresses).map((text) => text.split(" ")[1]);
  assert.deepEqual(flagsIn(parseDaemonOptions([])), []);
  assert.deepEqual(flagsIn(fromFlags("--listen-addr 0.0.0.0:2378 --advertise-addr eth0")), []);
  assert.deepEqual(flagsIn(fromFlags("--advertise-addr gone0")), ["--advertise-addr"]);
  assert.deepEqual(flagsIn(fromFlags("--listen-addr 0.0.0.0:2377 --advertise-addr 192.0.2.1:2377")), [
    "--listen-addr",
    "--advertise-addr",
  ]);
  assert.deepEqual(ignoredSettings(load({ "listen-addr": "0.0.0.0" }), stored, addresses), [
    "ignoring --listen-addr 0.0.0.0: this node entered its cluster with 0.0.0.0:2378; to change the address, leave the cluster and join again",
  ]);
});
