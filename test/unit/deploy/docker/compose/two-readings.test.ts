// `stack deploy` keeps the rules of `docker stack` in a file with Compose's keys, or fails and names `up`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Texts, printedWeb, projectOf, shop, specOf, web } from "./support/project.ts";

test("a key of Compose changes nothing else in a service", () => {
  const lines = ["volumes: [./data:/data, /srv:/srv, v:/v]", "ports: [80:80]", "env_file: vars", "build: ."];
  const read = (more: string) =>
    specOf({ "compose.yml": `${web(...lines)}volumes: {v: {x-own: 1}}\n${more}`, vars: "A=1" });
  for (const more of ["name: other", 'version: "2.4"', 'version: "3.0"\nx-own: 1'])
    assert.deepEqual(read(more), read(""));
});

test("conditions, profiles, limits, inline configs and quoted modes are applied", () => {
  const { spec } = shop({
    "compose.yml": `${web("depends_on: [cache]", "mem_limit: 64m", 'configs: [{source: c, mode: "0440"}]')}
  cache: {image: cache}
  db: {image: db}
  debug: {image: debug, profiles: [dev], env_file: absent, secrets: [s]}
configs: {c: {content: hello}}
secrets: {s: {file: absent}}`,
    "compose.prod.yml": "services: {web: {depends_on: {db: {condition: service_completed_successfully}}}}",
  });
  const [, db, found] = spec.services;
  assert.deepEqual(
    spec.services.map((each) => each.spec?.name),
    ["shop_cache", "shop_db", "shop_web"],
  );
  assert.deepEqual(
    found?.dependsOn.map(({ service }) => service),
    ["shop_cache", "shop_db"],
  );
  assert.equal(db?.spec?.mode?.$case, "replicatedJob");
  assert.equal(found.spec?.task?.container?.configs[0]?.mode, 0o440);
  assert.equal(Buffer.from(spec.configs[0]?.data ?? []).toString(), "hello");
  assert.deepEqual(printedWeb(web("user: ${A:+x$A}"), { env: { A: "1" } }), { user: "x1" });
});

const withLimit = (...lines: readonly string[]): string => web("mem_limit: 64m", ...lines);
const NEED_UP: readonly (readonly [Texts, string])[] = [
  [{ "compose.yml": "include: [a.yml]", "a.yml": web() }, "compose.yml:1: include"],
  [`${web("extends: base")}  base: {image: base}`, "compose.yml:4: services.web.extends"],
  [{ "compose.yml": web("label_file: vars"), vars: "" }, "compose.yml:4: services.web.label_file"],
  [web("user: a$"), "compose.yml:4: error while interpolating services.web.user"],
  [{ "compose.yml": withLimit("env_file: vars"), vars: 'KEY="hush"' }, "compose.yml:\\d: services.web.environment.KEY"],
  [withLimit("user: app", "entrypoint: 'run # hush'"), "compose.yml:6: services.web.entrypoint"],
  [withLimit("network_mode: host"), "compose.yml:5: services.web.network_mode"],
  [withLimit("entrypoint: []"), "compose.yml:5: services.web.entrypoint"],
  [
    withLimit("networks: {default: {ipv4_address: 10.0.0.9}}"),
    "compose.yml:5: services.web.networks.default.ipv4_address",
  ],
  [withLimit('volumes: ["${DATA:-/srv/$HOME}:/data"]'), "compose.yml:5: services.web.volumes"],
  [
    `${withLimit("volumes: [v:/v]")}volumes: {v: {name: "\${COMPOSE_PROJECT_NAME}-v"}}`,
    "compose.yml:6: volumes.v.name",
  ],
  [
    {
      "compose.yml": `${withLimit("volumes: [v:/v]")}volumes: {v: {name: kept}}`,
      "compose.2.yml": "volumes: {v: {labels: {a: b}}}",
    },
    "compose.yml:6: volumes.v.name",
  ],
];

for (const [index, [texts, start]] of NEED_UP.entries())
  test(`case ${index + 1} needs up because of ${start}`, () => {
    const request = { env: { HOME: "ann" } };
    assert.throws(() => projectOf(texts, request), { message: new RegExp(`^(?!.*hush)${start}.*"tsswarm up"`) });
    assert.ok(projectOf(texts, { ...request, isUp: true }).model.services?.["web"]);
  });

test("the error also names the key that docker stack rejects", () => {
  assert.throws(() => projectOf(withLimit("network_mode: host")), /services\.web\.mem_limit \(compose\.yml:4\)/);
});

test("a condition on a missing service, or in a cycle, is an error", () => {
  assert.throws(() => shop(web("depends_on: {db: {condition: service_healthy}}")), /undefined service "db"/);
  assert.throws(() => shop(web("depends_on: {web: {condition: service_healthy}}")), /cycle detected/);
});

test("no command starts a service without its pre_start", () => {
  for (const isUp of [false, true])
    assert.throws(
      () => shop(web("pre_start: [{command: migrate}]"), { isUp }),
      /:4: pre_start .*service_completed_succ/,
    );
});
