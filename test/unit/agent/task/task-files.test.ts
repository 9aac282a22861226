// Tests a task's secrets and configs on its node: waiting for them and expanding their templates.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { contentsOf } from "../../../../agent/task/secrets/contents.ts";
import { FileSource } from "../../../../agent/task/secrets/source.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { FileVersion, Task } from "../../../../proto/gen/objects.ts";
import { FileReference, Platform } from "../../../../proto/gen/specs.ts";
import { checkFileTemplate } from "../../../../proto/model/secrets/file-template.ts";
import { normalizeTask } from "../../../../proto/model/objects.ts";
import { webSpec } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const SECRET = FileVersion.create({ id: "s.1", data: Buffer.from("hush{{.}}") });
const { task: spec } = webSpec({
  env: ["SLOT={{.Task.Slot}}"],
  secrets: [
    FileReference.create({ id: "s", name: "db", version: 1, target: "pass" }),
    FileReference.create({ id: "s", name: "db", version: 1, env: "PASS" }),
  ],
  configs: [FileReference.create({ id: "c", name: "conf", version: 1 })],
});

function filled(text: string | Buffer): string {
  const config = FileVersion.create({ id: "c.1", data: Buffer.from(text), templateDriver: "golang" });
  const task = normalizeTask(Task.create({ spec, slot: 3 }));
  const [, file] = contentsOf(task, [SECRET, config], { hostname: "w1", platform: Platform.create() }).files;
  return Buffer.from(file?.data ?? []).toString();
}

test("a template can read a secret variable", () => {
  assert.equal(filled('{{env "PASS"}}'), filled('{{secret "pass"}}').trimEnd());
});

test("a template can read the task, its variables and its secrets by target, and other text is unchanged", () => {
  assert.equal(
    filled('\uFEFF{{.Node.Hostname}}\\n{{env "SLOT"}}{{env "NONE"}}\r\n{{secret "pass" | printf "%s\\n"}}'),
    "\uFEFFw1\\n3\r\nhush{{.}}\n",
  );
  assert.throws(() => filled('{{secret "db"}}'), /config conf: secret target db not found/);
  assert.throws(() => filled(Buffer.from("\u00E9", "latin1")), /not UTF-8/);
  assert.throws(() => filled("{{".repeat(100_000)), /more than 5000 actions/);
  assert.throws(
    () => checkFileTemplate({ noun: "config", name: "a", data: Buffer.from("{{.Nod}}") }),
    /unknown field \.Nod; valid fields are/,
  );
});

test("no template error contains a secret", () => {
  const random = seededRandom(7);
  const words = [
    "secret",
    "config",
    "pad",
    "printf",
    '(secret "pass")',
    '(secret "pass")',
    "|",
    "(",
    '"\\q"',
    "hush",
    ".Task",
    "}}{{",
    "if",
    "end",
  ];
  const failures: unknown[] = [];
  for (let round = 0; round < 1_000; round += 1) {
    const data = Buffer.from(
      `{{${Array.from({ length: random.int(1, 5) }, () => words[random.int(0, words.length)]).join(" ")}}}`,
    );
    try {
      checkFileTemplate({ noun: "secret", name: "a", data });
      filled(data);
    } catch (error) {
      failures.push(error);
    }
  }
  assert.ok(failures.some((error) => String(error).includes("failed to expand")));
  for (const error of failures)
    assert.ok(error instanceof SwarmError && !error.message.includes("hush"), String(error));
});

test("a task reports that it is waiting for a manager, and missing content ends the wait", async () => {
  const clock = new ManualClock();
  const source = new FileSource(clock);
  const said = new Set<string>();
  const fetch = (): Promise<unknown> =>
    source.fetch("t", ({ message }) => said.add(message), new AbortController().signal);
  const failWith = (error: SwarmError): void =>
    source.connect(() => {
      throw error;
    });
  const waiting = fetch();
  failWith(new SwarmError("NotLeader", "another leads"));
  await clock.advance(1_000);
  source.connect(() => Readable.from([SECRET]));
  await clock.advance(1_000);
  assert.deepEqual(await waiting, [SECRET]);
  assert.deepEqual(
    [...said].map((message) => message.split(": ")[1]),
    ["no manager is reachable", "another leads"],
  );
  failWith(new SwarmError("FailedPrecondition", "secret db was removed"));
  await assert.rejects(fetch(), /was removed/);
});
