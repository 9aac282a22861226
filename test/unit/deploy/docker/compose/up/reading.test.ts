// How `up` reads empty files, the defaults of binds and comments in env files.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Texts, projectOf, web } from "../support/project.ts";

const servicesOf = (texts: Texts) => projectOf(texts, { isUp: true }).model.services ?? {};
const COMMENT = "# Put your own settings here.\n";

test("a file with only comments adds nothing, unless the project has no other", () => {
  for (const texts of [
    { "compose.yml": web(), "compose.extras.yml": COMMENT },
    { "compose.yml": COMMENT, "compose.web.yml": web() },
    { "compose.yml": `include: [extras.yml]\n${web()}`, "extras.yml": COMMENT },
  ])
    assert.deepEqual(Object.keys(servicesOf(texts)), ["web"]);
  assert.throws(() => servicesOf({ "compose.yml": COMMENT, "compose.extras.yml": "" }), /compose\.yml:1: .* is empty/);
});

test("create_host_path defaults to true in a mount that has bind", () => {
  const creates = (options: string) =>
    servicesOf(web(`volumes: [{ type: bind, source: ./a, target: /a, ${options} }]`))["web"]?.volumes?.[0]?.bind
      ?.create_host_path;
  assert.deepEqual(["", "bind: {}", "bind: { selinux: z }", "bind: { create_host_path: false }"].map(creates), [
    undefined,
    true,
    true,
    false,
  ]);
});

test("a comment after whitespace is never part of an unquoted value", () => {
  const lines = [
    "A=   # set this",
    "B=4\t# cores",
    "C=\t#",
    "D: # none",
    "E=#fff",
    "F=a#b",
    'G= " # kept" # not',
    "H= x",
  ];
  const expected = { A: "", B: "4", C: "", D: "", E: "#fff", F: "a#b", G: " # kept", H: "x" };
  const texts = { "compose.yml": web("env_file: vars", "label_file: vars"), vars: lines.join("\n") };
  const { model, reading } = projectOf(texts, { isUp: true, envFiles: ["vars"] });
  const { environment, labels } = model.services?.["web"] ?? {};
  for (const found of [environment, labels, reading.env])
    assert.deepEqual(Object.fromEntries(Object.keys(expected).map((name) => [name, found?.[name]])), expected);
});
