// Checks that every warning has a code, and that the table classifies exactly the codes in the source.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT, projectFiles } from "../../support/source-tree.ts";
import { BACKUPS } from "./backups.ts";
import { CLUSTER } from "./cluster.ts";
import { COMPOSE } from "./compose.ts";
import { CONTAINERS } from "./containers.ts";
import { SERVICES } from "./services.ts";
import { VOLUMES } from "./volumes.ts";

const MECHANISM = "proto/base/warning.ts";
const CALL = /\basWarning\(\s*(?:"([^"]*)",)?/g;
/** A literal that begins like a warning, with the call whose text it is, if any. */
const LABEL = /(asWarning\(\s*"[^"]*",\s*)?["'`](?:\\n)?\[?(?:WARN(?:ING)?[:!]|[Ww]arning(?:: |\])|(?:Note|NOTE): )/g;

/** These label the warnings of a build, which the builder has given codes. */
const BUILD_OUTPUT = ["deploy/cli/build/progress/plain.ts", "deploy/daemon/http/build/classic/lines.ts"];

const sources = projectFiles()
  .filter((path) => /^(agent|deploy|manager|native|proto)\/.*\.tsx?$/.test(path))
  .filter((path) => path !== MECHANISM && !/^(proto\/gen|deploy\/packaging)\//.test(path))
  .map((path) => ({ path, text: readFileSync(join(ROOT, path), "utf8").replace(/^\s*(\/\/|\/?\*).*$/gm, "") }));

const uses = sources.flatMap(({ path, text }) => [...text.matchAll(CALL)].map(([, code]) => ({ path, code })));
const rows = [BACKUPS, CLUSTER, COMPOSE, CONTAINERS, SERVICES, VOLUMES]
  .flatMap(({ harmless, leak, limit, requested }) => [harmless, leak, limit, requested])
  .flatMap((each) => Object.entries(each ?? {}));
const classified = rows.map(([code]) => code);

test("every warning has a literal code that the table classifies", () => {
  assert.deepEqual(
    uses.filter(({ code }) => code === undefined || !classified.includes(code)),
    [],
  );
});

test("every row has a code that is used, is listed once, and gives a reason", () => {
  const wrong = rows.filter(
    ([code, why], at) =>
      !uses.some((use) => use.code === code) || classified.indexOf(code) !== at || !/\w \w.*\.$/.test(why),
  );
  assert.deepEqual(wrong, []);
});

test("no text is labeled as a warning or a note without a code", () => {
  const bypassing = sources.filter(({ text }) => [...text.matchAll(LABEL)].some(([, call]) => call === undefined));
  assert.deepEqual(bypassing.map(({ path }) => path).sort(), BUILD_OUTPUT);
});

test("no cast makes a warning without a code", () => {
  const casting = sources.filter(({ text }) => /\bas (readonly )?WarningText\b/.test(text));
  assert.deepEqual(
    casting.map(({ path }) => path),
    [],
  );
});
