// Tests how `tsswarm up` finds a project's files, variables and name.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { test } from "node:test";
import { type ProjectRequest, findProject } from "../../../../deploy/client/operations/up/find.ts";

const WEB = "services: {web: {image: nginx}}\n";

function find(texts: Record<string, string>, { from = ".", ...request }: ProjectRequest & { from?: string } = {}) {
  const [before, scratch] = [process.cwd(), realpathSync(mkdtempSync(`${tmpdir()}/tsswarm-find-`))];
  const root = join(scratch, "_My Shop.v2");
  const warnings: string[] = [];
  try {
    for (const [path, text] of Object.entries(texts)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
    process.chdir(join(root, from));
    const { files = [], name, variables = {} } = findProject(request, ({ message }) => warnings.push(message));
    return { files: files.map((path) => relative(root, resolve(path))), name, variables, warnings };
  } finally {
    process.chdir(before);
    rmSync(scratch, { recursive: true });
  }
}

test("the file and its override are found from a subdirectory, whose variables come first", () => {
  const texts = { "compose.yml": WEB, "docker-compose.yml": WEB, "docker-compose.override.yml": WEB };
  const found = find(
    { ...texts, ".env": "A=root\nB=root\nC=root", "src/.env": "B=src\nC=src" },
    { from: "src", variables: { C: "shell" } },
  );
  assert.deepEqual(found.files, ["compose.yml", "docker-compose.override.yml"]);
  assert.deepEqual(
    ["A", "B", "C"].map((name) => found.variables[name]),
    ["root", "src", "shell"],
  );
  assert.deepEqual(found.warnings, ["docker-compose.yml is ignored, because compose.yml takes precedence"]);
  assert.equal(found.name, "myshopv2");
});

test("-f selects the project's directory, and adds no override", () => {
  const texts = { "ops/compose.yml": WEB, "ops/compose.override.yml": WEB, "ops/.env": "A=ops", ".env": "A=root" };
  const { files, name, variables } = find(texts, { files: ["ops/compose.yml"] });
  assert.deepEqual([files, name, variables["A"]], [["ops/compose.yml"], "ops", "ops"]);
});

test("the name comes from -p, the shell, .env or the file, which need not be valid otherwise", () => {
  const file = { "compose.yml": "name: Key-${N:-1}\nservices: {web: {image: '${IMAGE:?}'}}" };
  const both = { ...file, ".env": "\uFEFFCOMPOSE_PROJECT_NAME='env'\r\n" };
  const variables = { COMPOSE_PROJECT_NAME: "shell" };
  const found = [find(file), find(both), find(both, { variables }), find(both, { variables, name: "flag" })];
  assert.deepEqual(
    found.map(({ name }) => name),
    ["key-1", "env", "shell", "flag"],
  );
  assert.equal(found[3]?.variables["COMPOSE_PROJECT_NAME"], "flag");
  assert.throws(() => find(file, { name: "My App" }), /invalid project name "My App": pass -p with lowercase/);
});

test("COMPOSE_FILE in .env selects files, but only within the project", () => {
  assert.deepEqual(find({ "a.yml": WEB, "b.yml": WEB, ".env": "COMPOSE_FILE=b.yml:a.yml" }).files, ["b.yml", "a.yml"]);
  assert.throws(() => find({ "../a.yml": WEB, ".env": "COMPOSE_FILE=../a.yml" }), /a.yml is outside the project/);
});

test("a file beyond the project's repository needs consent", () => {
  const texts = { "a.yml": WEB, "repo/.git/HEAD": "", "repo/.env": "COMPOSE_FILE=../a.yml" };
  assert.throws(() => find(texts, { from: "repo" }), /a.yml is outside the project/);
  assert.deepEqual(find(texts, { from: "repo", allow: ["fs.read=.."] }).files, ["a.yml"]);
});

test("--env-file replaces .env, and a directory of that name is skipped", () => {
  const { variables } = find({ "compose.yml": WEB, ".env": "A=1", "prod.env": "B=2" }, { envFiles: ["prod.env"] });
  assert.deepEqual([variables["A"], variables["B"]], [undefined, "2"]);
  assert.deepEqual(find({ "compose.yml": WEB, ".env/pyvenv.cfg": "" }).files, ["compose.yml"]);
});

test("a directory without a Compose file is an error that names -f", () => {
  assert.throws(() => find({ "stack.yml": WEB }), /no compose.yaml .* name a Compose file with -f/);
});
