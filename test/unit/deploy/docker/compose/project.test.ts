// Tests what the conformance suite does not cover: the current Compose format (extends, include, profiles, .env files,
// merging) and the nonstandard YAML that Docker accepts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { printedServices, printedWeb, projectOf, web } from "./support/project.ts";

const TODAY = "name: shop\n";
const UP = { isUp: true };

test("a service extends one in another file, with paths relative to that file, and only that one is read", () => {
  const printed = printedWeb(
    {
      "compose.yml": web(
        "extends: {file: lib/base.yml, service: app}",
        "dns: [b, c]",
        "cap_add: !override [B]",
        "user: !reset",
      ),
      "lib/base.yml": `services:
  root: {env_file: app.env, dns: [a, b], command: one, user: me}
  app: {extends: root, cap_add: [A], command: two}
  other: {image: "\${MISSING:?}"}`,
      "lib/app.env": "A=1",
    },
    UP,
  );
  assert.deepEqual(printed, { cap_add: ["B"], command: ["two"], dns: ["a", "b", "c"], environment: { A: "1" } });
});

test("an included file has its own directory and .env, and is loaded once however often it is included", () => {
  const files = {
    "compose.yml": `include: [db/db.yml, {path: again.yml}]\n${web("depends_on: [db]", "user: u$TAG")}`,
    "again.yml": "include: [db/db.yml]",
    "db/db.yml": "services: {db: {image: 'pg:$TAG', user: $WHO, volumes: ['./data:/data']}}",
    "db/.env": "TAG=17\nWHO=file",
  };
  assert.deepEqual(printedServices(files, { ...UP, env: { WHO: "shell" } }), {
    db: {
      image: "pg:17",
      user: "shell",
      volumes: [{ type: "bind", source: "/app/db/data", target: "/data", bind: { create_host_path: true } }],
    },
    web: { image: "nginx", user: "u", depends_on: { db: { condition: "service_started", required: true } } },
  });
});

test("profiles choose services, and what the others need may be missing", () => {
  const file = `${web()}  a: {image: x, profiles: [a]}\n  b: {image: x, profiles: [b], env_file: no.env}`;
  assert.deepEqual(Object.keys(printedServices(file)), ["web"]);
  assert.deepEqual(Object.keys(printedServices(file, { profiles: ["a"] })), ["a", "web"]);
  assert.deepEqual(Object.keys(printedServices(file, { env: { COMPOSE_PROFILES: "x, a" } })), ["a", "web"]);
  assert.throws(() => projectOf(file, { profiles: ["*"] }), /compose.yml:5: env file: open \/app\/no.env/);
});

test(".env is read on request, the shell overrides it, and a later file overrides an earlier one", () => {
  const files = { "compose.yml": web("user: $A/$B/$C"), ".env": "A=1\nB=1\nC=1", "prod.env": "B=${A}2" };
  assert.deepEqual(printedWeb(files), { user: "//" });
  assert.deepEqual(printedWeb(files, { envFiles: [".env", "prod.env"], env: { C: "3" } }), { user: "1/12/3" });
});

test("an env file has quotes and comments under Compose, but not under docker stack or when it is raw", () => {
  const read = (file: string, more = {}): unknown =>
    printedWeb({ "compose.yml": file, e: `A="a\\nb" # c\nB='$A'` }, more)["environment"];
  assert.deepEqual(read(web("env_file: e")), { A: '"a\\nb" # c', B: "'$A'" });
  assert.deepEqual(read(web("env_file: [e, {path: no, required: false}]"), UP), { A: "a\nb", B: "$$A" });
  assert.deepEqual(read(web("env_file: [{path: e, format: raw}]")), { A: '"a\\nb" # c', B: "'$$A'" });
  assert.deepEqual(read(web("env_file: [{path: e, format: raw}]"), UP), { A: '"a\\nb" # c', B: "'$$A'" });
});

test("an error in an env file has the line but not the value", () => {
  const files = { "compose.yml": web(), ".env": "A='two\nlines'\n\nB=\"hunter2" };
  assert.throws(() => projectOf(files, { envFiles: [".env"] }), { message: ".env:4: B: unterminated quote" });
});

test("Compose merges networks key by key, and resolves env files last", () => {
  const { model } = projectOf(
    {
      "compose.yml": `${TODAY}${web("environment: {A: own}")}networks: {default: {internal: true}}`,
      "compose.prod.yml": `${web("env_file: e")}networks: {default: {attachable: true}}`,
      e: "A=file",
    },
    UP,
  );
  assert.equal(model.services?.["web"]?.environment?.["A"], "own");
  assert.equal(JSON.stringify(model.networks), '{"default":{"internal":true,"attachable":true}}');
});

test("a merge loses no second use of a secret, no alias and no log option", () => {
  const secrets = [
    { source: "s", target: "a" },
    { source: "s", target: "b" },
  ];
  const printed = printedWeb({
    "compose.yml": web(
      `secrets: ${JSON.stringify(secrets)}`,
      "networks: {n: {aliases: [a]}}",
      "logging: {driver: local}",
    ),
    "compose.prod.yml": web("networks: {n: {}}", "logging: {options: {max-file: 2}}"),
  });
  assert.deepEqual(printed, {
    secrets,
    networks: { n: { aliases: ["a"] } },
    logging: { driver: "local", options: { "max-file": "2" } },
  });
});

test("alternatives, nested defaults and messages with a dash", () => {
  const forms = [
    "${A:+x$A}",
    "${E:+x}",
    "${E+x}",
    "${N:-${E:-${A}}}",
    "${A:-${N:?unused}}",
    "${A:?non-empty}",
    "${A:-{a}}",
    "$COMPOSE_PROJECT_NAME",
  ];
  const printed = printedWeb(TODAY + web(`command: ${JSON.stringify(forms)}`), { ...UP, env: { A: "1", E: "" } });
  assert.deepEqual(printed, { command: ["x1", "", "x", "1", "1", "1", "1", "shop"] });
});

test("accepts YAML that only Docker's parser accepts, and later line numbers stay correct", () => {
  const lines = [
    "entrypoint: [",
    "wget, -O, -, # it's",
    '"b"',
    "]",
    "user: \"it\\'s",
    'me"#c',
    "command:",
    "|",
    "  a b",
  ];
  assert.deepEqual(printedWeb(web(...lines)), {
    entrypoint: ["wget", "-O", "-", "b"],
    user: "it's me",
    command: ["a", "b"],
  });
  assert.throws(() => projectOf(web(...lines, "nope: 1")), /compose.yml:13: services.web Additional property nope/);
  assert.throws(() => projectOf(web('user: "open', 'hostname: "h"')), /compose.yml:4: invalid YAML: Missing closing/);
});

test("names that are special in JavaScript are treated as ordinary names", () => {
  const printed = printedWeb(web("environment: {__proto__: a, constructor: , B: $toString}"));
  assert.equal(JSON.stringify(printed), '{"environment":{"B":"","__proto__":"a","constructor":null}}');
});

test("warns once about a likely mistake, with all its locations", () => {
  const { hints, losses } = projectOf(web("user: $A", "hostname: $A", "labels: {v: 1.10}")).reading;
  assert.deepEqual(
    [...losses.lines(), ...hints.lines()],
    [
      "compose.yml:4: variable A is not set, so it is empty: set it, or write ${A:-} if it is optional (also line 5)",
      "compose.yml:6: 1.10 is read as 1.1: put it in quotes to keep it",
    ],
  );
});

test("a mistake in a file for docker stack is reported, although Compose's rules fail at another line", () => {
  const texts = (...more: string[]) => ({
    "compose.yml": web("env_file: a.env") + more.join(""),
    "a.env": 'A="open\n',
  });
  assert.equal(projectOf(texts()).model.services?.["web"]?.environment?.["A"], '"open');
  assert.throws(() => projectOf(texts("  db: {image: db, env_file: absent.env}\n")), /^SwarmError: .*absent\.env.*$/);
  assert.throws(() => projectOf(texts("name: shop\n")), /^SwarmError: .*a\.env:1: .*$/);
});
