// The committed JSON Schema of x-tsswarm is up to date, and a validator agrees with tsswarm about good and bad files.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { Ajv } from "ajv";
import { parse } from "yaml";
import { EXTENSION_SETTINGS } from "../../../../../deploy/docker/compose/schema/x-tsswarm.ts";
import { SAMPLES } from "../../../../parity/support/service-samples.ts";
import { readPages } from "../../../../support/docs/documents.ts";
import { xTsswarmSchema } from "../../../../support/docs/x-tsswarm-schema.ts";
import { projectOf, web } from "./support/project.ts";

const FILE = new URL("../../../../../docs/reference/x-tsswarm.schema.json", import.meta.url);
const GENERATED = `${JSON.stringify(xTsswarmSchema(), undefined, 2)}\n`;

function validator() {
  return new Ajv({ strict: true, allowUnionTypes: true }).compile(JSON.parse(readFileSync(FILE, "utf8")) as object);
}

test("the committed schema is up to date", () => {
  if (process.env["UPDATE_GENERATED"] === "1") writeFileSync(FILE, GENERATED);
  const fix = "UPDATE_GENERATED=1 node --test test/unit/deploy/docker/compose/x-tsswarm-schema.test.ts";
  assert.ok(
    readFileSync(FILE, "utf8") === GENERATED,
    `docs/reference/x-tsswarm.schema.json is out of date. Run: ${fix}`,
  );
});

test("the schema accepts a sample of every key, and Compose's own keys", () => {
  const validate = validator();
  const services = Object.values(SAMPLES).map(({ good }) => good.stack ?? {});
  for (const { name } of EXTENSION_SETTINGS) assert.ok(JSON.stringify(services).includes(`"${name}":`), name);
  for (const service of services) assert.ok(validate({ services: { web: service } }), JSON.stringify(service));
});

test("the schema accepts the stack files in the documentation", () => {
  const validate = validator();
  const files = readPages().flatMap(({ blocks }) => blocks.filter((block) => /^(services|volumes):\n/.test(block)));
  assert.ok(files.length > 5, `only ${files.length} files were found`);
  for (const file of files) assert.ok(validate(parse(file)), `${file}\n${JSON.stringify(validate.errors)}`);
});

test("the schema and tsswarm agree about these files", () => {
  const validate = validator();
  const good = [
    "",
    "{min_available: '2', rebalance: off, affinity: service==db, x-note: a}",
    "{min_available: $N, platform: ['linux/${ARCH}']}",
    "{schedule: '@daily', restart_max_delay: 1m30s, on_disconnect: keep}",
    String.raw`{schedule: "0 3 * * *\n", rebalance: auto=1000}`,
    "{network_addresses: {default: 10.0.0.9, back: [10.0.1.9, 'fd00::9']}}",
    "{routes: 'a.example:80'}",
    "{routes: ['a.example/api:$N,sticky', 'port=80,host=b', {hosts: [c, d], port: $N, tls: internal, x-note: a}]}",
  ];
  for (const file of good.map((value) => web(`x-tsswarm: ${value}`))) {
    assert.ok(validate(parse(file)), file);
    projectOf(file, { env: { N: "1", ARCH: "arm64" } });
  }
  const bad = [
    "[strategy]",
    "{on-disconnect: keep}",
    "{strategy: random}",
    "{strategy: [spread]}",
    "{min_available: -1}",
    "{min_available: 100001}",
    "{restart_max_delay: 5}",
    "{schedule: daily}",
    "{on_disconnect: replace-after=soon}",
    "{rebalance: true}",
    "{rebalance: auto=0}",
    "{rebalance: auto=1001}",
    "{affinity: [service=db]}",
    "{platform: linux/arm64/v8}",
    "{routes: [a.example]}",
    "{routes: [{hosts: a}]}",
    "{routes: [{host: a, port: 80}]}",
    "{routes: [{hosts: a, port: 80, tls: always}]}",
    "{network_addresses: [10.0.0.9]}",
    "{network_addresses: {default: here}}",
  ];
  for (const file of [...bad.map((value) => web(`x-tsswarm: ${value}`)), web("deploy: {x-tsswarm: {}}")]) {
    assert.equal(validate(parse(file)), false, file);
    assert.throws(() => projectOf(file), { code: "InvalidArgument", message: /^compose\.yml:4: / }, file);
  }
});
