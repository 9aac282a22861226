// Tests registry settings from flags and from dockerd's configuration file.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { parseDaemonOptions } from "../../../../deploy/daemon/settings/options.ts";
import { registryOptions } from "../../../../deploy/daemon/settings/registry-settings.ts";
import { silentLogger } from "../../../../proto/base/log.ts";

const folder = mkdtempSync(join(tmpdir(), "tsswarm-daemon-json-"));
after(() => rmSync(folder, { recursive: true, force: true }));

async function read(text: string, flags: readonly string[] = []): Promise<readonly unknown[]> {
  const file = join(folder, "daemon.json");
  writeFileSync(file, text);
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (line: string) => void warnings.push(line) };
  const given = { flags: parseDaemonOptions(flags), environment: {} };
  const { settings } = await registryOptions(given, logger, file);
  return [settings.mirrors, settings.insecure, ...warnings];
}

const FILE = `\uFEFF{\r\n "log-driver": "json-file",\r\n "registry-mirrors": ["https://mirror.example"],\r\n "insecure-registries": ["10.0.0.0/8"]\r\n}\r\n`;

test("uses dockerd's file as it is, and a flag overrides its key", async () => {
  assert.deepEqual(await read(FILE), [["https://mirror.example/"], ["10.0.0.0/8"]]);
  const flags = ["--registry-mirror", "http://a:5000", "--registry-mirror", "http://b:5000"];
  assert.deepEqual(await read(FILE, flags), [["http://a:5000/", "http://b:5000/"], ["10.0.0.0/8"]]);
  assert.deepEqual(await read(FILE, ["--insecure-registry", "reg:5000"]), [["https://mirror.example/"], ["reg:5000"]]);
  assert.deepEqual(await read(""), [[], []]);
});

test("a bad file is named in a warning, and the daemon starts without it", async () => {
  for (const [text, why] of [
    ["{ bad", /ignoring the registry settings in .*daemon\.json: .*JSON/],
    ['{"registry-mirrors": "https://mirror.example"}', /"registry-mirrors" must be a list of strings/],
    ['{"registry-mirrors": ["mirror.example"]}', /invalid mirror: "mirror\.example" is not a URL/],
    ["[]", /it is not a JSON object/],
  ] as const) {
    const [mirrors, insecure, warning] = await read(text);
    assert.deepEqual([mirrors, insecure], [[], []]);
    assert.match(String(warning), why);
  }
});

test("rejects an invalid flag", () => {
  assert.throws(() => parseDaemonOptions(["--registry-mirror", "mirror.example"]), /invalid mirror/);
  assert.throws(() => parseDaemonOptions(["--insecure-registry", "a/b/c"]), /insecure registry a\/b\/c is not valid/);
});

test("the proxies in dockerd's file override those in the environment", async () => {
  const file = join(folder, "proxies.json");
  const proxies = { "https-proxy": "http://b:3128", "no-proxy": ".corp.example", "http-proxy": "" };
  writeFileSync(file, JSON.stringify({ proxies }));
  const given = { flags: parseDaemonOptions([]), environment: { HTTPS_PROXY: "http://a:1", HTTP_PROXY: "http://a:2" } };
  const { environment } = await registryOptions(given, silentLogger, file);
  assert.deepEqual(environment, { HTTPS_PROXY: "http://b:3128", HTTP_PROXY: "http://a:2", NO_PROXY: ".corp.example" });
});
