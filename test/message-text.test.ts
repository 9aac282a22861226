// The source decides by codes and reasons, not by the text of messages. Docker's clients do match
// some of our messages, so those must not change.

import assert from "node:assert/strict";
import { test } from "node:test";
import { readSources } from "./support/source-tree.ts";

const MIGRATION = "manager/lifecycle/migrations/status-reasons.ts";

/** The files that match the messages of another program or a library. */
const FOREIGN: Readonly<Record<string, string>> = {
  "agent/builder/context/git.ts": "git",
  "agent/image/registry/connection-error.ts": "OpenSSL",
  "agent/image/registry/error-messages.ts": "registries",
  "agent/redis/check-write-only.ts": "Redis",
  "agent/redis/connection.ts": "Redis",
  "deploy/cli/build/progress/steps.ts": "BuildKit's protocol",
  "deploy/client/errors.ts": "Node",
  "deploy/client/small-files.ts": "Node",
  "deploy/daemon/http/server/body.ts": "JSON.parse",
  "deploy/docker/compose/text/syntax.ts": "yaml",
  "deploy/docker/credentials/config-file.ts": "JSON.parse",
  "manager/mechanisms/ca/supplied-root.ts": "Node",
  "manager/mechanisms/routing/certificates/bundle.ts": "OpenSSL",
  "manager/features/certificates/issuer.ts": "ACME servers",
};

/** The files that look for a value or a label in a message, only to redact it or to display it better. */
const EDITING: readonly string[] = [
  "agent/image/provide.ts",
  "agent/network/gate/port-gate.ts",
  "deploy/client/operations/node/add/join.ts",
  "deploy/dashboard/server/views/services/update.ts",
  "deploy/dashboard/server/views/timeline/describe.ts",
  "deploy/dashboard/web/actions/plan.tsx",
  "deploy/migrate/plan/objects.ts",
  "native/files/userns-probe.ts",
  "proto/model/monitoring/redact-reason.ts",
  "proto/model/volume/backup-age.ts",
];

const MESSAGE = String.raw`(\b(message|error|reason|warning|problem|why)|errorText\(\w+\)|String\(error\))`;
const MATCHES = new RegExp(
  [
    String.raw`${MESSAGE}\??\.(includes|startsWith|endsWith|indexOf|match|matchAll|search|replace|replaceAll)\(`,
    String.raw`\.(test|exec)\([\w.?]*${MESSAGE}\)`,
    String.raw`${MESSAGE} [!=]== (["'\x60][\w:]+ |(?!END_OF_INPUT)[A-Z_]{2,}\b)`,
  ].join("|"),
);

/** Each text with the number of places that write it. */
const RELEASED: Readonly<Record<string, number>> = {
  '"page not found"': 2,
  "This node is not a swarm manager. Worker nodes": 1,
  "This node is not a swarm manager. Use": 1,
  "`No such image: ": 2,
  '"context canceled"': 5,
  "executable file not found": 2,
  // `redactReason` finds a command line by it.
  '"exec: \\"%s\\"': 5,
  // And a health check's output by this.
  ", last exit code ${": 1,
};

/** Viewers get the messages of these files through `withoutCause`. */
const SUMMARIZED =
  /^(agent\/(router\/|task\/secrets\/source)|manager\/(features\/(certificates|events|stats)|mechanisms\/routing\/certificates|lifecycle\/volumes\/list))/;

const sources = readSources(/\.(tsx?|c)$/).filter(({ path }) => !path.startsWith("test/") && path !== MIGRATION);

test("the rule recognizes a match on a message", () => {
  for (const code of [
    'error.message.includes("a")',
    "/a/.test(errorText(error))",
    "A.exec(status.error)",
    "message === REMOVED",
    'error.message !== "a b"',
  ])
    assert.match(code, MATCHES);
  for (const code of ['status.error !== ""', "/a/.test(error.code)"]) assert.doesNotMatch(code, MATCHES);
});

test("only the listed files match the text of messages", () => {
  const found = sources.filter(({ text }) => MATCHES.test(text)).map(({ path }) => path);
  const listed = [...Object.keys(FOREIGN), ...EDITING];
  const problems = [
    ...found
      .filter((path) => !listed.includes(path))
      .map((path) => `${path}: decide by a reason (proto/base/reason.ts)`),
    ...listed.filter((path) => !found.includes(path)).map((path) => `${path}: remove it from the list`),
  ];
  assert.deepEqual(problems, []);
});

test("the errors that other programs match keep their wording", () => {
  const all = sources.map(({ text }) => text).join("");
  assert.deepEqual(
    Object.entries(RELEASED).filter(([text, count]) => all.split(text).length <= count),
    [],
  );
});

test("a message that viewers get includes an error only through withCause", () => {
  const quotesError = /^(?!.*logger\.).*\$\{(errorText\(\w+\)|error\.message|problem\.detail)\}/m;
  assert.deepEqual(
    sources.filter(({ path, text }) => SUMMARIZED.test(path) && quotesError.test(text)).map(({ path }) => path),
    // The first writes a cause, and the second a log line.
    ["agent/router/config/certificates.ts", "agent/router/logins/verifier.ts"],
  );
});
