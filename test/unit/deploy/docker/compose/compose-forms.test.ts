// Tests files written for Docker Compose: forms that it accepts, and hints where `docker stack` reads them differently.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { diskFiles } from "../../../../../deploy/client/operations/stack/load.ts";
import type { LoadRequest } from "../../../../../deploy/docker/compose/load.ts";
import { printProject } from "../../../../../deploy/docker/compose/print.ts";
import { type Texts, lossesOf, printedWeb, projectOf, shop, specOf, web } from "./support/project.ts";

const DIALECTS = ["", "name: p\n"];

function hintsOf(texts: Texts, more: Partial<LoadRequest> = {}): readonly string[] {
  const { hints, losses } = projectOf(texts, more).reading;
  return [...hints.lines(), ...losses.lines()];
}

test("a .env that is not read is named where one of its variables is used", () => {
  for (const name of DIALECTS) {
    const text = web("user: ${USER:-1}", "hostname: ${OTHER:-h}", "environment: [PASSED]") + name;
    const texts = { "compose.yml": text, ".env": "export USER=2\nPASSED=p\n#OTHER=o", other: "" };
    assert.deepEqual(printedWeb(texts), { user: "1", hostname: "h", environment: { PASSED: null } });
    assert.deepEqual(hintsOf(texts), [
      'compose.yml:4: a variable is set only in .env, which is not read: to use it, add --env-file .env, or deploy with "tsswarm up" (also line 6)',
    ]);
    for (const more of [{ envFiles: [".env"] }, { envFiles: ["other"] }, { env: { USER: "3", PASSED: "" } }])
      assert.deepEqual(hintsOf(texts, more), []);
  }
});

test("a .env that is a pipe or is not text is skipped", (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "tsswarm-compose-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, "compose.yml"), web("user: ${A:-1}"));
  const hints = (): readonly string[] => hintsOf("", { cwd, files: diskFiles() });
  writeFileSync(join(cwd, ".env"), "A=2\n");
  assert.equal(hints().length, 1);
  writeFileSync(join(cwd, ".env"), "A=2\n\0");
  assert.deepEqual(hints(), []);
  rmSync(join(cwd, ".env"));
  execFileSync("mkfifo", [join(cwd, ".env")]);
  assert.deepEqual(hints(), []);
});

test("an env_file keeps its quotes and comments under the rules of docker stack, with a hint", () => {
  const vars = `A="hush"\nB='hush'\nC=hush # note\nD=a#"b"\n# E="x"\n`;
  const texts = { "compose.yml": web("env_file: app.vars"), "app.vars": vars };
  assert.deepEqual(specOf(texts).task.container.env, ['A="hush"', "B='hush'", "C=hush # note", 'D=a#"b"']);
  assert.deepEqual(hintsOf(texts), [
    "app.vars:1: quotes are part of the value, as with docker stack but not Compose (also line 2)",
    "app.vars:3: a trailing comment is part of the value, as with docker stack but not Compose",
  ]);
  assert.deepEqual(hintsOf({ ...texts, "compose.yml": web("env_file: [{path: app.vars, format: raw}]") }), []);
  assert.deepEqual(hintsOf(texts, { isUp: true }), []);
});

test("COMPOSE_PROJECT_NAME is the stack's name under Compose's rules, and otherwise has a hint", () => {
  const text = web("user: ${COMPOSE_PROJECT_NAME:-none}");
  assert.deepEqual(printedWeb(text, { name: "shop" }), { user: "none" });
  assert.match(hintsOf(text, { name: "shop" }).join(), /^compose.yml:4: COMPOSE_PROJECT_NAME is not set .*export it/);
  assert.deepEqual(printedWeb(`${text}name: p`, { name: "shop", isUp: true }), { user: "shop" });
  assert.deepEqual(hintsOf(`${text}name: p`, { name: "shop", isUp: true }), []);
});

test("a later file replaces a tmpfs with the same target", () => {
  for (const name of DIALECTS) {
    const texts = { "compose.yml": web('tmpfs: ["/t:size=1k", /u]') + name, "compose2.yml": web("tmpfs: /t:size=2k") };
    const mounts = specOf(texts).task.container.mounts.map((each) => `${each.target} ${each.tmpfsSizeBytes}`);
    assert.deepEqual(mounts, ["/t 2048", "/u 0"]);
  }
});

test("an empty DNS server is dropped", () => {
  for (const name of DIALECTS) {
    assert.deepEqual(printedWeb(web("dns: ${DNS:-}") + name), {});
    assert.deepEqual(printedWeb(web('dns: ["${DNS:-}", 10.0.0.1]') + name), { dns: ["10.0.0.1"] });
  }
});

test("a secret of an included project comes from that project's .env, and is not printed", () => {
  const texts = {
    "compose.yml": "include: [part/a.yml]",
    "part/a.yml": `${web("secrets: [key]")}secrets: {key: {environment: KEY}}`,
    "part/.env": "KEY=hush",
  };
  const secretOf = (more = {}): string =>
    Buffer.from(shop(texts, { ...more, isUp: true }).spec.secrets[0]?.data ?? []).toString();
  assert.deepEqual([secretOf(), secretOf({ env: { KEY: "shell" } })], ["hush", "shell"]);
  assert.doesNotMatch(printProject(projectOf(texts, { isUp: true })), /hush/);
  const outer = { ...texts, "compose.yml": "include: [part/a.yml]\nsecrets: {key: {environment: KEY}}" };
  assert.throws(() => shop(outer, { isUp: true }), /the variable KEY is not set/);
});

test("an empty command is a loss, unless an entrypoint drops the image's command", () => {
  assert.match(lossesOf(web("command: []")).join(), /^compose.yml:4: an empty command is ignored/);
  assert.deepEqual(lossesOf(web("command: []", "entrypoint: [app]")), []);
});
